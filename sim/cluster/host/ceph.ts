/**
 * Models how Ceph treats the clients of RBD images: a watch ends 30 s after its client stops responding, the
 * lock fences no client, and only a blocklist entry stops a write. The model answers Ceph's commands, so the
 * agent's real fencing code runs against it.
 *
 * It also checks oracle O2 for RBD: no guest runs while an earlier client can still write. A guest that did
 * not close its image may have a write in flight for any length of time.
 */

import type { RunCeph } from '../../../src/drivers/storage/rbd/ceph-command.ts';
import { probeCeph } from '../../../src/drivers/storage/rbd/ceph-probe.ts';
import { createImageClients } from '../../../src/drivers/storage/rbd/image-clients.ts';
import { imageOf, imageUri, poolIn } from '../../../src/drivers/storage/rbd/image-name.ts';
import type { DiskSpec, StorageDriver, StorageHost } from '../../../src/drivers/storage/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { World } from '../world.ts';
import { CephPaths } from './ceph-paths.ts';
import type { Kernel, SimGuest } from './kernel.ts';
import type { SimProcess } from './sim-process.ts';

interface Client {
  readonly address: string;
  readonly host: string;
  readonly image: string;
  readonly guest: SimGuest;
  silent_since_ms: number | null;
  is_closed: boolean;
  has_lock: boolean;
  is_blocklisted: boolean;
}

const watch_timeout_ms = 30_000;
const nameIn = (spec: string): string => /([^/:]+)(:id=.*)?$/.exec(spec)?.[1] ?? '';

/**
 * Whether the guest has migrated away. Its QEMU has drained its writes, and runs again only if the migration
 * is rolled back.
 */
const isSent = ({ sending }: SimGuest): boolean =>
  sending?.state === 'completed' || sending?.state === 'following';

export class SimCeph {
  readonly paths: CephPaths;
  readonly #worldOf: () => World;
  readonly #clients: Client[] = [];
  readonly #objects = new Map<string, Set<string>>();

  constructor(worldOf: () => World) {
    this.#worldOf = worldOf;
    this.paths = new CephPaths(worldOf);
  }

  get #world(): World {
    return this.#worldOf();
  }

  opened({ host }: Kernel, guest: SimGuest): void {
    for (const { path } of guest.guest.disks) {
      if (!path.startsWith('rbd:')) continue;
      const address = `${host}:0/${this.#clients.length + 1}`;
      const fresh = { silent_since_ms: null, is_closed: false, has_lock: false, is_blocklisted: false };
      this.#clients.push({ address, host, image: nameIn(path), guest, ...fresh });
    }
  }

  /** @param by_itself True if the guest exited without being killed. */
  ended(guest: SimGuest, by_itself: boolean): void {
    if (!by_itself) return;
    for (const client of this.#clientsOf(guest)) Object.assign(client, { is_closed: true, has_lock: false });
  }

  /** Called whenever the state of a guest may have changed. */
  settled(kernel: Kernel, guest: SimGuest, runs: boolean): void {
    const is_silent = guest.gone || guest.frozen || kernel.frozen;
    for (const client of this.#clientsOf(guest)) {
      client.silent_since_ms = is_silent ? (client.silent_since_ms ?? this.#world.time.now_ms) : null;
      if (runs && !guest.running) this.#beginsToWrite(client);
    }
  }

  #clientsOf(guest: SimGuest): readonly Client[] {
    return this.#clients.filter((client) => client.guest === guest);
  }

  #othersOf(client: Client): readonly Client[] {
    return this.#clients.filter((other) => other.image === client.image && other !== client);
  }

  /** Returns whether no later guest process has run on the client's image. */
  #isLatest(client: Client): boolean {
    const at = this.#clients.indexOf(client);
    return !this.#othersOf(client).some(
      (other) => other.guest.begun > 0 && this.#clients.indexOf(other) > at,
    );
  }

  #beginsToWrite(client: Client): void {
    const { name } = client.guest.guest;
    if (client.is_blocklisted) {
      if (this.#isLatest(client))
        this.#world.fail(`O2: ${name} runs on ${client.host} with a blocklisted client`);
      return;
    }
    for (const other of this.#othersOf(client)) {
      other.has_lock = false;
      if (other.guest.begun === 0 || other.is_blocklisted || other.is_closed || isSent(other.guest)) continue;
      this.#world.fail(
        `O2: ${name} runs on ${client.host}, and its old client on ${other.host} can still overwrite its writes`,
      );
    }
    client.has_lock = true;
  }

  #blocklist(address: string): void {
    const client = this.#clients.find((each) => each.address === address)!;
    client.is_blocklisted = true;
    if (client.guest.running && !client.guest.dying && this.#isLatest(client))
      this.#world.fail(`O2: the running guest ${client.guest.guest.name} on ${client.host} is blocklisted`);
  }

  #watches({ is_closed, is_blocklisted, silent_since_ms }: Client): boolean {
    const { now_ms } = this.#world.time;
    return !is_closed && !is_blocklisted && now_ms - (silent_since_ms ?? now_ms) < watch_timeout_ms;
  }

  #rados([command, object = '', key = '']: readonly string[]): string {
    const keys = this.#objects.get(object) ?? new Set();
    this.#objects.set(object, keys);
    if (command === 'setomapval') keys.add(key);
    if (command === 'rmomapkey') keys.delete(key);
    if (command === 'rm') this.#objects.delete(object);
    return command === 'listomapkeys' ? [...keys].join('\n') : '';
  }

  #rbd(args: readonly string[]): string {
    const image = nameIn(args.find((arg) => arg.includes('/')) ?? '');
    const clients = this.#clients.filter((client) => client.image === image);
    if (args[0] === 'status')
      return JSON.stringify({
        watchers: clients.filter((each) => this.#watches(each)).map(({ address }) => ({ address })),
      });
    if (args[1] === 'rm') for (const client of clients) client.has_lock &&= client.address !== args.at(-1);
    const holders = clients.filter(({ has_lock }) => has_lock);
    return JSON.stringify(holders.map(({ address }) => ({ id: 'auto', locker: address, address })));
  }

  answer(program: string, args: readonly string[]): string {
    if (program === 'rados') return this.#rados(args.slice(4));
    if (program === 'rbd') return this.#rbd(args);
    this.#blocklist(args[3]!);
    return '';
  }
}

export interface RbdDeps {
  readonly ceph: SimCeph;
  readonly host_name: string;
}

/** @param images The underlying driver, which stores the sizes of the images. */
export function createSimRbd(
  { ceph, host_name, host, proc, knobs }: RbdDeps & { host: StorageHost; proc: SimProcess; knobs: Knobs },
  images: StorageDriver,
): StorageDriver {
  const { paths } = ceph;
  async function timeOut(): Promise<never> {
    await proc.sleep(10_000);
    throw new DriverError('timeout', 'Ceph did not answer');
  }
  const run: RunCeph = (program, _where, args) =>
    paths.cutOf(host_name) ? timeOut() : proc.answer(knobs.range(100, 300), () => ceph.answer(program, args));
  const askMonitor: RunCeph = async () => {
    if ((paths.cutOf(host_name) ?? 'cut-osd') !== 'cut-osd') return await timeOut();
    await proc.sleep(200);
    const osds = [true, !paths.has_dead_osd].map((up, osd) => ({
      osd,
      up,
      in: 1,
      public_addrs: { addrvec: [{ addr: `osd${osd}` }] },
    }));
    const state_name = paths.has_dead_osd ? 'stale+active+clean' : 'active+clean';
    return JSON.stringify({ osds, pgmap: { pgs_by_state: [{ state_name }] } });
  };
  const greets = async (address: string): Promise<boolean> =>
    address !== 'osd0' || !paths.cutOf(host_name) || (await proc.answer(5_000, () => false));
  const clients = createImageClients(run, {
    nodeUuid: () => host.nodeUuid() ?? '',
    isOwnClient: async (address) => address.startsWith(`${host_name}:`),
  });
  const imageFor = (disk: DiskSpec) => imageOf(disk, host.diskParams('rbd'));
  return {
    ...images,
    activate: async (disk) => ({ kind: 'uri', uri: imageUri(imageFor(disk)) }),
    // The real driver does not wait for Ceph here.
    deactivate: (disk) => (paths.cutOf(host_name) ? Promise.resolve() : clients.forgetClosed(imageFor(disk))),
    clients: {
      probe: () => probeCeph(askMonitor, greets, () => poolIn(host.diskParams('rbd'))),
      record: (disk) => clients.record(imageFor(disk)),
      evict: (disk, confirm) => clients.evict(imageFor(disk), confirm),
    },
  };
}
