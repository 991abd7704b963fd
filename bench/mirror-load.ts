/**
 * Compares writes under load on mirrored disks with writes on disks that have one copy. The disk gates,
 * exports and mirror jobs are the real ones. Each guest is replaced by `qemu-img bench` and QEMU's block
 * layer in a qemu-storage-daemon, because ten emulated guests would measure only the emulator.
 */

import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createLocalProcessKeeper } from '../src/drivers/process/testing/local-process-keeper.ts';
import { mountSlowDisk, type SlowDisk } from '../test/volatile-disk/slow-disk.ts';
import { no_volatile_disk } from '../test/volatile-disk/volatile-disk.ts';
import type { Child } from './child.ts';
import type { BenchContext, Figure } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { measureCommits } from './mirror-commits.ts';
import { addDisk, createHost, type Disk, type Hosts } from './mirror-disks.ts';

const timeout_ms = 60_000;
const max_disks = 10;

interface Load {
  readonly name: string;
  readonly disks: number;
  readonly depth: number;
  readonly bytes: number;
  readonly step_bytes: number;
  /** The number of writes to each disk in one round. */
  readonly count: number;
  /** If set, the writes are cached, and flushed after this many. If undefined, each write is durable. */
  readonly flush_every?: number;
  readonly goal?: number;
}

const single = { disks: 1, depth: 1, bytes: 4096, step_bytes: 4096 };
// The writes are scattered, because a guest would merge adjacent ones.
const deep = { ...single, depth: 32, step_bytes: 17 * 4096 };
const large = { disks: 1, depth: 4, bytes: 1 << 20, step_bytes: 1 << 20 };

const loads: readonly Load[] = [
  { name: 'cached, queue depth 1', ...single, count: 3_000, flush_every: 100, goal: 0.35 },
  { name: 'cached, queue depth 32', ...deep, count: 8_000, flush_every: 1_000, goal: 0.4 },
  { name: 'cached, sequential 1 MiB', ...large, count: 200, flush_every: 100, goal: 0.5 },
  { name: 'queue depth 1', ...single, count: 600, goal: 0.35 },
  { name: 'queue depth 32', ...deep, count: 3_000 },
  { name: 'sequential 1 MiB', ...large, count: 64 },
  { name: 'ten disks', ...single, disks: max_disks, count: 300 },
];
const slow_sync_ms = 8;
/** With syncs this slow, the time of a commit does not depend on the processor. */
const commit_sync_ms = 100;
const slow_load: Load = { name: 'cached, slow syncs', ...single, count: 1_500, flush_every: 100, goal: 0.5 };

/** The writes per second of all disks together. Every byte is written as `pattern`. */
async function writesPerSecond(disks: readonly Disk[], load: Load, pattern: number): Promise<number> {
  const cache = load.flush_every ? `-t writeback --flush-interval=${load.flush_every}` : '-t writethrough';
  const options = `-w -f raw ${cache} -c ${load.count} -d ${load.depth} -s ${load.bytes} -S ${load.step_bytes}`;
  const seconds = await Promise.all(
    disks.slice(0, load.disks).map(async ({ socket }) => {
      const argv = [
        'bench',
        ...options.split(' '),
        `--pattern=${pattern}`,
        `nbd+unix:///disk0?socket=${socket}`,
      ];
      const { stdout } = await promisify(execFile)('qemu-img', argv, { timeout: timeout_ms });
      const [, elapsed] = /completed in ([\d.]+) seconds/.exec(stdout) ?? [];
      if (elapsed === undefined) throw new Error(`qemu-img bench printed no time: ${stdout}`);
      return Number(elapsed);
    }),
  );
  return (load.disks * load.count) / Math.max(...seconds);
}

/** The CPU time of both hosts' gates and exports so far. Linux counts it in units of 10 ms. */
async function cpuMs({ keepers }: Hosts): Promise<number> {
  const processes = (await Promise.all(keepers.map((keeper) => keeper.list()))).flat();
  return processes.reduce((sum, { pid }) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
    return sum + 10 * (Number(fields[11]) + Number(fields[12]));
  }, 0);
}

async function measure(
  context: BenchContext,
  hosts: Hosts,
  stores: readonly string[],
  all: readonly Load[],
): Promise<void> {
  const plain: Disk[] = [];
  const mirrored: Disk[] = [];
  const ordinary: Disk[] = [];
  let rounds = 0;
  for (const load of all) {
    while (plain.length < load.disks) {
      plain.push(await addDisk(hosts, stores.slice(0, 1)));
      mirrored.push(await addDisk(hosts, stores));
      ordinary.push(await addDisk(hosts, stores, false));
    }
    // The first pass allocates the blocks, and is not measured.
    for (const disks of [plain, mirrored, ordinary]) await writesPerSecond(disks, load, 255);
    const name = `mirror-load/${load.name}`;
    const one = measureSeries(context, `${name}: writes a second, one copy`, 'count');
    const two = measureSeries(context, `${name}: writes a second, two copies`, 'count');
    const slow = measureSeries(context, `${name}: writes a second, ordinary path`, 'count');
    const cpu = measureSeries(context, `${name}: CPU time for each GiB`, 'ms');
    for (let round = 0; round < context.trials; round += 1) {
      context.signal.throwIfAborted();
      const pattern = 1 + (rounds++ % 254);
      one.add(await writesPerSecond(plain, load, pattern));
      slow.add(await writesPerSecond(ordinary, load, pattern));
      const before_ms = await cpuMs(hosts);
      two.add(await writesPerSecond(mirrored, load, pattern));
      cpu.add((((await cpuMs(hosts)) - before_ms) * 2 ** 30) / (load.disks * load.count * load.bytes));
    }
    for (const { replicas } of mirrored.slice(0, load.disks)) {
      if (!readFileSync(replicas[0]!).equals(readFileSync(replicas[1]!)))
        throw new Error(`the replicas differ after the load "${load.name}"`);
    }
    const flushes = load.flush_every ? `a flush every ${load.flush_every}` : 'durable';
    const note = `${load.bytes} bytes each, ${load.disks * load.count} a round, ${flushes}`;
    const goal = load.goal === undefined ? null : ({ kind: 'at-least', value: load.goal } as const);
    const rate = two.emit(note);
    emitRatio(context, `${name}: two copies beside one`, rate / one.emit(note), goal);
    emitRatio(context, `${name}: beside the ordinary path`, rate / slow.emit(note), {
      kind: 'at-least',
      value: 1,
    });
    cpu.emit('the gates and exports of both hosts');
  }
}

/** The durable writes per second of one disk, while another one is written as fast as it can be. */
async function besideBusyDisk(quiet: Disk, busy: Disk): Promise<number> {
  let is_done = false;
  const keepBusy = async (): Promise<void> => {
    while (!is_done)
      await writesPerSecond([busy], { name: 'busy', ...large, count: 400, flush_every: 100 }, 1);
  };
  const measured = writesPerSecond([quiet], { name: 'quiet', ...single, count: 1_000 }, 1).finally(() => {
    is_done = true;
  });
  return (await Promise.all([measured, keepBusy()]))[0];
}

async function measureFairness(context: BenchContext, hosts: Hosts): Promise<void> {
  const name = 'mirror-load/beside a busy disk';
  const addPair = async (...stores: string[]): Promise<[Disk, Disk]> => [
    await addDisk(hosts, stores),
    await addDisk(hosts, stores),
  ];
  const [plain, mirrored] = [await addPair(hosts.dir), await addPair(hosts.dir, hosts.dir)];
  for (const pair of [plain, mirrored]) await besideBusyDisk(...pair);
  const one = measureSeries(context, `${name}: writes a second, one copy`, 'count');
  const two = measureSeries(context, `${name}: writes a second, two copies`, 'count');
  for (let round = 0; round < context.trials; round += 1) {
    context.signal.throwIfAborted();
    one.add(await besideBusyDisk(...plain));
    two.add(await besideBusyDisk(...mirrored));
  }
  emitRatio(context, `${name}: two copies beside one`, two.emit() / one.emit(), null);
}

export const mirrorLoad: Figure = {
  name: 'mirror-load',
  summary:
    'mirrored disks without an emulated guest: cached and durable writes, slow syncs, commits, ten disks at once',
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
    const slow_disks: SlowDisk[] = [];
    try {
      const primary = createHost(join(dir, 'a'), keepers[0]);
      const secondary = createHost(join(dir, 'b'), keepers[1]);
      const hosts = { dir, primary, secondary, keepers, children };
      await measure(context, hosts, [dir, dir], loads);
      await measureFairness(context, hosts);
      if (no_volatile_disk)
        return void process.stderr.write(`Slow syncs were not measured, because that ${no_volatile_disk}.\n`);
      const mountPair = async (sync_delay_ms: number): Promise<readonly string[]> => {
        const stores = ['a', 'b'].map((name) => join(dir, `${name}-${sync_delay_ms}`));
        for (const store of stores) slow_disks.push(await mountSlowDisk(store, { sync_delay_ms }));
        return stores;
      };
      await measure(context, hosts, await mountPair(slow_sync_ms), [slow_load]);
      await measureCommits(context, hosts, await mountPair(commit_sync_ms));
    } finally {
      await Promise.all(children.map((child) => child.end()));
      for (const keeper of keepers) await keeper.close();
      for (const disk of slow_disks) await disk.unmount();
      rmSync(dir, { recursive: true, force: true });
    }
  },
};
