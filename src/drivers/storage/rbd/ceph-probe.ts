/**
 * Tests whether this host can use Ceph. Listing pools or reading an image's header would not do, because a
 * guest also hangs if only one OSD does not answer. The test writes nothing, opens no image, and needs no
 * more rights than a guest.
 */
import { connect } from 'node:net';
import type { DriverError } from '../../types.ts';
import type { StorageVerdict } from '../types.ts';
import type { RunCeph } from './ceph-command.ts';
import type { CephPool } from './image-name.ts';

interface Osd {
  readonly osd: number;
  readonly up: number;
  readonly in: number;
  readonly public_addrs: { readonly addrvec: readonly { readonly addr: string }[] };
}

const greeting_timeout_ms = 5_000;
const request_timeout_ms = 15_000;
const max_connections = 256;
/** More than a jumbo frame, so that the request is lost on a path whose MTU is too small. */
const large_key = 'k'.repeat(16_384);

/** An OSD speaks first on a new connection, so this also fails for one whose process is stopped. */
export function osdGreets(address: string): Promise<boolean> {
  const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(address) ?? [];
  if (host === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = connect({ host, port: Number(port), timeout: greeting_timeout_ms });
    for (const event of ['data', 'timeout', 'error', 'close'])
      socket.on(event, () => {
        resolve(event === 'data');
        socket.destroy();
      });
  });
}

function namesOf(osds: readonly Osd[]): string {
  const more = osds.length > 3 ? ` and ${osds.length - 3} more` : '';
  const names = osds.slice(0, 3).map(({ osd }) => `osd.${osd}`);
  return `${names.join(', ')}${more}`;
}

async function silentAmong(osds: readonly Osd[], greets: typeof osdGreets): Promise<readonly Osd[]> {
  for (let at = 0; at < osds.length; at += max_connections) {
    const some = osds.slice(at, at + max_connections);
    const answers = await Promise.all(some.map((osd) => greets(osd.public_addrs.addrvec[0]?.addr ?? '')));
    if (answers.includes(false)) return some.filter((_osd, index) => !answers[index]);
  }
  return [];
}

/** Never rejects. */
export async function probeCeph(
  run: RunCeph,
  greets: typeof osdGreets,
  poolOf: () => CephPool,
): Promise<StorageVerdict> {
  const ask = async (...command: string[]) =>
    JSON.parse(await run('ceph', poolOf(), [...command, '--format', 'json']));
  try {
    const osds: readonly Osd[] = (await ask('osd', 'dump')).osds;
    const down = osds.filter(({ up }) => !up);
    const warning = `Ceph reports ${namesOf(down)} as down`;
    const groups: readonly { readonly state_name: string }[] =
      down.length === 0 ? [] : ((await ask('status')).pgmap.pgs_by_state ?? []);
    if (groups.some(({ state_name }) => !/\bactive\b/.test(state_name) || /\bstale\b/.test(state_name)))
      return { problem: `${warning}, and some of its data is unavailable`, is_general: true };
    const silent = await silentAmong(
      osds.filter(({ up }) => up),
      greets,
    );
    if (silent.length > 0) return { problem: `there is no answer from Ceph's ${namesOf(silent)}` };
    const where = poolOf();
    const read = [
      '--pool',
      where.pool,
      '--namespace',
      where.namespace,
      'getomapval',
      'skein_probe',
      large_key,
    ];
    // The object does not exist, and the pool need not either. A refusal is an answer too.
    const is_answered = await run('rados', where, read, { timeout_ms: request_timeout_ms }).then(
      () => true,
      ({ code }: DriverError) => code !== 'timeout',
    );
    if (!is_answered) return { problem: `Ceph pool ${where.pool} does not answer a request of 16 KiB` };
    // Ceph rebuilds the data of an OSD that is marked as out.
    return down.some((osd) => osd.in) ? { warning } : {};
  } catch (error) {
    return { problem: (error as Error).message.slice(0, 300) };
  }
}
