import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { permitWithoutProof } from '../src/config/copies/rule.ts';
import { beginReplicas } from '../src/drivers/hypervisor/kvm/disks/replica-disks.ts';
import { connectQmp } from '../src/drivers/hypervisor/kvm/qmp.ts';
import { createMirrorDriver } from '../src/drivers/mirror/mirror-driver.ts';
import type { MirrorDriver } from '../src/drivers/mirror/types.ts';
import type { ProcessKeeper } from '../src/drivers/process/types.ts';
import { type Child, startChild } from './child.ts';
import { until } from './clock.ts';

const size_bytes = 128 << 20;
const timeout_ms = 60_000;
const gate_program = fileURLToPath(new URL('../dist/gate.cjs', import.meta.url));

export interface Hosts {
  readonly dir: string;
  readonly primary: MirrorDriver;
  readonly secondary: MirrorDriver;
  readonly keepers: readonly ProcessKeeper[];
  readonly children: Child[];
}

export interface Disk {
  /** The NBD socket through which the guest writes. Its export is named `disk0`. */
  readonly socket: string;
  readonly replicas: readonly string[];
}

export function createHost(dir: string, keeper: ProcessKeeper): MirrorDriver {
  mkdirSync(dir);
  return createMirrorDriver({
    data_dir: dir,
    run_dir: dir,
    log_dir: dir,
    keeper,
    listen: { host: '127.0.0.1', port: 0 },
    gate_argv: [process.execPath, gate_program],
    patience_ms: 2_000,
    uniqueName: randomUUID,
  });
}

function createImage(path: string): string {
  writeFileSync(path, '');
  truncateSync(path, size_bytes);
  return path;
}

/** @param stores the directory of each replica */
export async function addDisk(
  { dir, primary, secondary, children }: Hosts,
  stores: readonly string[],
  is_fast = true,
): Promise<Disk> {
  const uuid = randomUUID();
  const base = join(dir, uuid);
  const replicas = stores.map((store, at) => createImage(join(store, `${uuid}.${at}`)));
  const [path, second] = replicas as [string, string?];
  const node = { driver: 'raw', 'node-name': 'disk0', file: { driver: 'file', filename: path } };
  const argv = [
    'qemu-storage-daemon',
    '--blockdev',
    JSON.stringify(node),
    '--nbd-server',
    `addr.type=unix,addr.path=${base}.nbd`,
    '--chardev',
    `socket,id=qmp,path=${base}.qmp,server=on,wait=off`,
    '--monitor',
    'chardev=qmp',
    '--pidfile',
    `${base}.pid`,
  ];
  children.push(await startChild(argv, { namespace: null, log: `${base}.log` }));
  // The daemon writes this file when it is ready. A client that connects earlier may never be greeted.
  await until('the storage daemon', timeout_ms, 20, async () => existsSync(`${base}.pid`) || null);
  const client = await connectQmp(`${base}.qmp`, { timeout_ms });
  if (second !== undefined) {
    const spec = { cluster: 'bench', instance: uuid, disk: uuid, epoch: 1, replica: 'b', size_bytes, path };
    await secondary.follow(
      { ...spec, path: second },
      (await primary.identity()).fingerprint,
      {},
      permitWithoutProof('empty', 'a new image'),
    );
    const flush_socket = await primary.lead(spec, { ...(await secondary.identity()), host: '127.0.0.1' });
    await primary.relay(uuid, 1);
    const mirror = {
      socket: primary.socketOf(uuid),
      size_bytes,
      epoch: 1,
      even: true,
      ...(is_fast && flush_socket && { flush_socket }),
    };
    await beginReplicas(client, [{ uuid, path, mode: 'rw', mirror }], { flushes: true, discards: false });
  }
  const nodes = (await client.execute('query-named-block-nodes', { flat: true }, timeout_ms)) as Record<
    string,
    string
  >[];
  const top = nodes.find(({ drv }) => drv === 'mirror_top')?.['node-name'] ?? 'disk0';
  const guest = { type: 'nbd', id: 'guest', name: 'disk0', 'node-name': top, writable: true };
  await client.execute('block-export-add', guest, timeout_ms);
  client.close();
  return { socket: `${base}.nbd`, replicas };
}
