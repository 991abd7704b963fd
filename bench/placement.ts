/**
 * Compares Skein's placement tools with Ganeti's in CPU seconds, on the same clusters and with the same
 * command lines. Each runs as a whole process, as users start it. Ours are links to `bin/skein` and run from
 * the bundle. The two take turns, so that a load peak affects both.
 *
 * Our tools pay for the start of Node.js each time, so balancing has two figures: the whole process, and the
 * cost of one move. Ganeti's hbal needs minutes on large clusters. There it makes only one move, while ours
 * also runs to the end. `--quick` omits Ganeti's longest runs.
 */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../cli/lab/host.ts';
import { formatTextCluster } from '../src/placement/formats/text-format-write.ts';
import type { BenchContext, Figure, Goal } from './figure.ts';
import { emitRatio, measureSeries } from './measure.ts';
import { allocationTimes, questionTimes } from './placement/allocation.ts';
import { allocatorMessage } from './placement/allocator-message.ts';
import { generateCluster } from './placement/generate.ts';
import { type MeasuredRun, measuredRun } from './placement/measured-run.ts';
import { withPools } from './placement/with-pools.ts';

const rss_goal: Goal = { kind: 'below', value: 150 };
const peer_hail = '/usr/lib/ganeti/iallocators/hail';

interface Case {
  readonly name: string;
  readonly program: 'hbal' | 'hroller' | 'hail';
  readonly args: readonly string[];
  /**
   * How long Ganeti's tool takes, which limits how often it runs. `quick` takes a few seconds and runs as
   * often as ours. `slow` takes tens of seconds and runs at most three times. `minutes` runs once, and `none`
   * never.
   */
  readonly peer: 'quick' | 'slow' | 'minutes' | 'none';
  /** The goal for Ganeti's CPU time divided by ours. */
  readonly ratio: Goal | null;
  /** The goal for our CPU time, in seconds. */
  readonly cpu: Goal | null;
}

/** The median CPU times of a case. `peer_s` is null if Ganeti's tool was not run. */
interface Outcome {
  readonly ours_s: number;
  readonly peer_s: number | null;
  readonly moves: number;
}

const peer_limit = { quick: Number.POSITIVE_INFINITY, slow: 3, minutes: 1, none: 0 } as const;

function runCase(context: BenchContext, folder: string, one: Case): Outcome {
  const { name, program, args } = one;
  const ours = measureSeries(context, `placement/${name}`, 's', one.cpu);
  const wall = measureSeries(context, `placement/${name}, wall`, 's');
  const rss = measureSeries(context, `placement/${name}, peak RSS`, 'MiB', rss_goal);
  const peer = measureSeries(context, `placement/${name}, Ganeti`, 's');
  const peer_rss = measureSeries(context, `placement/${name}, Ganeti, peak RSS`, 'MiB');
  const mine = join(folder, program);
  const theirs = program === 'hail' ? peer_hail : `/usr/bin/${program}`;
  measuredRun([mine, ...args]);
  const peer_rounds =
    context.quick && one.peer === 'minutes' ? 0 : Math.min(context.trials, peer_limit[one.peer]);
  let moves = 0;
  for (let round = 0; round < context.trials; round++) {
    context.signal.throwIfAborted();
    const run = measuredRun([mine, ...args]);
    moves = movesOf(run);
    ours.add(run.cpu_s);
    wall.add(run.wall_s);
    rss.add(run.peak_rss_mib);
    if (round >= peer_rounds) continue;
    const other = measuredRun([theirs, ...args]);
    peer.add(other.cpu_s);
    peer_rss.add(other.peak_rss_mib);
  }
  const ours_s = ours.emit(moves > 0 ? `CPU, ${moves} moves` : 'CPU');
  wall.emit();
  rss.emit();
  if (peer_rounds === 0) return { ours_s, peer_s: null, moves };
  const peer_s = peer.emit('CPU');
  peer_rss.emit();
  emitRatio(context, `placement/${name}, ratio`, peer_s / ours_s, one.ratio);
  return { ours_s, peer_s, moves };
}

function movesOf({ output }: MeasuredRun): number {
  return Number(/^Solution length=(\d+)$/m.exec(output)?.[1] ?? 0);
}

function measure(context: BenchContext, folder: string): void {
  for (const program of ['hbal', 'hroller', 'hail']) {
    symlinkSync(join(packageRoot(), 'bin', 'skein'), join(folder, program));
  }
  const clusterFile = (nodes: number, instances: number): string => {
    const path = join(folder, `${nodes}.data`);
    writeFileSync(path, formatTextCluster(generateCluster({ nodes, instances })));
    return path;
  };
  const small = clusterFile(20, 200);
  const middle = clusterFile(80, 800);
  const large = clusterFile(200, 4000);
  const balanced = { program: 'hbal', ratio: null, cpu: null } as const;
  const cases: readonly Case[] = [
    { ...balanced, name: 'hbal 20x200', args: ['-v', '-t', small], peer: 'slow' },
    { ...balanced, name: 'hbal 80x800, one move', args: ['-v', '-t', middle, '-l', '1'], peer: 'slow' },
    { ...balanced, name: 'hbal 80x800', args: ['-v', '-t', middle], peer: 'none' },
    { ...balanced, name: 'hbal 200x4000, one move', args: ['-v', '-t', large, '-l', '1'], peer: 'minutes' },
    {
      ...balanced,
      name: 'hbal 200x4000',
      args: ['-v', '-t', large],
      peer: 'none',
      cpu: { kind: 'below', value: 60 },
    },
  ];
  const [, one_middle, all_middle, one_large, all_large] = cases.map((one) => runCase(context, folder, one));
  perMove(context, 'placement/hbal 80x800, a move', one_middle, all_middle);
  perMove(context, 'placement/hbal 200x4000, a move', one_large, all_large);
  runCase(context, folder, {
    name: 'hroller 200x4000',
    program: 'hroller',
    args: ['-t', large],
    peer: 'slow',
    cpu: null,
    ratio: { kind: 'at-least', value: 10 },
  });
  measureHail(context, folder);
}

/**
 * Reports the CPU time of Ganeti's run with a single move, divided by the average time per move of our
 * complete run. Both include the start of the process.
 */
function perMove(
  context: BenchContext,
  name: string,
  one: Outcome | undefined,
  all: Outcome | undefined,
): void {
  if (one === undefined || all === undefined || one.peer_s === null || all.moves === 0) return;
  emitRatio(context, name, one.peer_s / (all.ours_s / all.moves), { kind: 'at-least', value: 100 });
}

/** Measures hail on a cluster with free capacity, because it compares no candidates if nothing fits. */
function measureHail(context: BenchContext, folder: string): void {
  const cluster = generateCluster({ nodes: 200, instances: 4000, fill: 0.2 });
  const run = (what: string, request: object, ratio: Goal | null): Outcome => {
    const file = join(folder, `${what}.json`);
    writeFileSync(file, allocatorMessage(cluster, request));
    const name = `hail 200x4000, ${what}`;
    return runCase(context, folder, { name, program: 'hail', args: [file], peer: 'quick', ratio, cpu: null });
  };
  const twice: Goal = { kind: 'at-least', value: 2 };
  run('one node', wantedInstance('plain', 1), twice);
  const pair = run('two nodes', wantedInstance('drbd', 2), twice);
  // With nothing to place, hail only reads its input. The rest of the time of the other runs is spent in the
  // placement engine.
  const nothing = run('nothing to place', { type: 'multi-allocate', instances: [], required_nodes: 2 }, null);
  const engine = measureSeries(context, 'placement/allocation in the engine, 200x4000', 'ms', {
    kind: 'below',
    value: 10,
  });
  for (const time_ms of allocationTimes(cluster, 50, Math.max(20, context.trials))) engine.add(time_ms);
  const engine_ms = engine.emit('CPU, warm, two nodes');
  const live = generateCluster({ nodes: 200, instances: 4000, templates: ['sharedfile'], fill: 0.5 });
  const question = measureSeries(context, 'placement/a question to a live 200x4000 with rules', 'ms', {
    kind: 'below',
    value: 10,
  });
  for (const time_ms of questionTimes(live, 5, 50, Math.max(20, context.trials))) question.add(time_ms);
  question.emit('CPU, warm, every fifth instance has a hard rule');
  const trials = Math.max(20, context.trials);
  for (const [name, times] of [
    ['allocation in the engine, 200x4000 with pools', allocationTimes(withPools(cluster), 50, trials)],
    ['a question to a live 200x4000 with rules and pools', questionTimes(withPools(live), 5, 50, trials)],
  ] as const) {
    const series = measureSeries(context, `placement/${name}`, 'ms', { kind: 'below', value: 10 });
    for (const time_ms of times) series.add(time_ms);
    series.emit('CPU, warm, every third instance uses two pools');
  }
  if (pair.peer_s === null || nothing.peer_s === null) return;
  const ratio = ((pair.peer_s - nothing.peer_s) * 1000) / engine_ms;
  emitRatio(context, 'placement/allocation in the engine, ratio', ratio, { kind: 'at-least', value: 10 });
}

function wantedInstance(disk_template: string, required_nodes: number): object {
  return {
    type: 'allocate',
    name: 'new',
    memory: 2048,
    vcpus: 2,
    spindle_use: 1,
    required_nodes,
    disks: [{ size: 20_480, mode: 'rw', spindles: 1 }],
    disk_space_total: 20_480,
    disk_template,
    tags: [],
    nics: [],
    hypervisor: 'xen-pvm',
    os: 'debian',
  };
}

export const placement: Figure = {
  name: 'placement',
  summary:
    "balancing, reboot groups and allocation beside Ganeti's htools, up to 200 nodes with 4,000 instances",
  root: false,
  needs: [
    ['hbal', 'ganeti-htools'],
    ['python3', 'python3-minimal'],
  ],
  usual_trials: 5,
  async run(context) {
    const folder = mkdtempSync(join(tmpdir(), 'skein-placement-'));
    try {
      measure(context, folder);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  },
};
