/**
 * Durable writes under load, on mirrored disks beside disks with one copy. The gates, exports and mirror jobs are the
 * product's. Each guest is replaced by `qemu-img bench` and QEMU's block layer in a qemu-storage-daemon, because ten
 * emulated guests would measure only the emulator.
 */

import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { beginReplicas } from '../src/drivers/hypervisor/kvm/disks/replica-disks.ts';
import { connectQmp } from '../src/drivers/hypervisor/kvm/qmp.ts';
import { createMirrorDriver } from '../src/drivers/mirror/mirror-driver.ts';
import type { MirrorDriver } from '../src/drivers/mirror/types.ts';
import { createLocalProcessKeeper } from '../src/drivers/process/testing/local-process-keeper.ts';
import type { ProcessKeeper } from '../src/drivers/process/types.ts';
import { type Child, startChild } from './child.ts';
import { until } from './clock.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';

const size_bytes = 64 << 20;
const timeout_ms = 60_000;
const max_disks = 10;
const gate_program = fileURLToPath(new URL('../dist/gate.cjs', import.meta.url));

interface Load {
  readonly name: string;
  readonly disks: number;
  readonly depth: number;
  readonly bytes: number;
  readonly step_bytes: number;
  /** Writes to each disk in a round. */
  readonly count: number;
}

const loads: readonly Load[] = [
  { name: 'queue depth 1', disks: 1, depth: 1, bytes: 4096, step_bytes: 4096, count: 600 },
  // The writes are scattered, because a guest would merge adjacent ones.
  { name: 'queue depth 32', disks: 1, depth: 32, bytes: 4096, step_bytes: 65_536, count: 3_000 },
  { name: 'sequential 1 MiB', disks: 1, depth: 4, bytes: 1 << 20, step_bytes: 1 << 20, count: 64 },
  { name: 'ten disks', disks: max_disks, depth: 1, bytes: 4096, step_bytes: 4096, count: 300 },
];

interface Hosts {
  readonly dir: string;
  readonly primary: MirrorDriver;
  readonly secondary: MirrorDriver;
  readonly children: Child[];
}

interface Disk {
  readonly url: string;
  readonly replicas: readonly string[];
}

function createHost(dir: string, keeper: ProcessKeeper): MirrorDriver {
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

async function addDisk({ dir, primary, secondary, children }: Hosts, mirrored: boolean): Promise<Disk> {
  const uuid = randomUUID();
  const base = join(dir, uuid);
  const path = createImage(`${base}.a`);
  const node = { driver: 'raw', 'node-name': 'disk0', file: { driver: 'file', filename: path } };
  const argv = [
    ...['qemu-storage-daemon', '--blockdev', JSON.stringify(node)],
    ...['--nbd-server', `addr.type=unix,addr.path=${base}.nbd`],
    ...['--export', 'type=nbd,id=guest,node-name=disk0,writable=on'],
    ...['--chardev', `socket,id=qmp,path=${base}.qmp,server=on,wait=off`, '--monitor', 'chardev=qmp'],
  ];
  children.push(await startChild(argv, { namespace: null, log: `${base}.log` }));
  const client = await until('the monitor', timeout_ms, 20, () =>
    connectQmp(`${base}.qmp`, { timeout_ms }).catch(() => null),
  );
  const replicas = mirrored ? [path, createImage(`${base}.b`)] : [path];
  if (mirrored) {
    const spec = { cluster: 'bench', instance: uuid, disk: uuid, epoch: 1, replica: 'b', size_bytes, path };
    await secondary.follow({ ...spec, path: `${base}.b` }, (await primary.identity()).fingerprint);
    await primary.lead(spec, { ...(await secondary.identity()), host: '127.0.0.1' });
    await primary.relay(uuid, 1);
    const mirror = { socket: primary.socketOf(uuid), size_bytes, epoch: 1, even: true };
    await beginReplicas(client, [{ uuid, path, mode: 'rw', mirror }]);
  }
  client.close();
  return { url: `nbd+unix:///disk0?socket=${base}.nbd`, replicas };
}

/** The writes per second of all disks together. Every byte is written as `pattern`. */
async function writesPerSecond(disks: readonly Disk[], load: Load, pattern: number): Promise<number> {
  const options = `-w -f raw -t writethrough -c ${load.count} -d ${load.depth} -s ${load.bytes} -S ${load.step_bytes}`;
  const seconds = await Promise.all(
    disks.slice(0, load.disks).map(async ({ url }) => {
      const argv = ['bench', ...options.split(' '), `--pattern=${pattern}`, url];
      const { stdout } = await promisify(execFile)('qemu-img', argv, { timeout: timeout_ms });
      const [, elapsed] = /completed in ([\d.]+) seconds/.exec(stdout) ?? [];
      if (elapsed === undefined) throw new Error(`qemu-img bench printed no time: ${stdout}`);
      return Number(elapsed);
    }),
  );
  return (load.disks * load.count) / Math.max(...seconds);
}

async function measure(context: BenchContext, hosts: Hosts): Promise<void> {
  const plain: Disk[] = [];
  const mirrored: Disk[] = [];
  for (let index = 0; index < max_disks; index += 1) {
    plain.push(await addDisk(hosts, false));
    mirrored.push(await addDisk(hosts, true));
  }
  let rounds = 0;
  for (const load of loads) {
    const name = `mirror-load/${load.name}`;
    const one = measureSeries(context, `${name}: writes a second, one copy`, 'count');
    const two = measureSeries(context, `${name}: writes a second, two copies`, 'count');
    for (let round = 0; round < context.trials; round += 1) {
      context.signal.throwIfAborted();
      const pattern = 1 + (rounds++ % 255);
      one.add(await writesPerSecond(plain, load, pattern));
      two.add(await writesPerSecond(mirrored, load, pattern));
    }
    for (const { replicas } of mirrored.slice(0, load.disks)) {
      if (!readFileSync(replicas[0]!).equals(readFileSync(replicas[1]!)))
        throw new Error(`the replicas differ after the load "${load.name}"`);
    }
    const note = `${load.bytes} bytes each, ${load.disks * load.count} a round, durable`;
    emitRatio(context, `${name}: two copies beside one`, two.emit(note) / one.emit(note), null);
  }
}

export const mirrorLoad: Figure = {
  name: 'mirror-load',
  summary: 'mirrored disks without an emulated guest: queue depth 32, sequential writes, ten disks at once',
  root: false,
  needs: [
    ['qemu-storage-daemon', 'qemu-utils'],
    ['qemu-img', 'qemu-utils'],
  ],
  usual_trials: 9,
  async run(context) {
    const dir = mkdtempSync(join(tmpdir(), 'skein-bench-'));
    const keepers = [createLocalProcessKeeper(), createLocalProcessKeeper()] as const;
    const children: Child[] = [];
    try {
      const primary = createHost(join(dir, 'a'), keepers[0]);
      const secondary = createHost(join(dir, 'b'), keepers[1]);
      await measure(context, { dir, primary, secondary, children });
    } finally {
      await Promise.all(children.map((child) => child.end()));
      for (const keeper of keepers) await keeper.close();
      rmSync(dir, { recursive: true, force: true });
    }
  },
};
