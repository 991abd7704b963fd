/**
 * How long commands take in a large lab, as an administrator types them, including the start of the process.
 */
import { join } from 'node:path';
import process from 'node:process';
import { untilMachineIsCalm } from '../cli/lab/each.ts';
import { packageRoot } from '../cli/lab/host.ts';
import type { LabNode } from '../cli/lab/lab.ts';
import { runJob } from './fake-guests.ts';
import type { BenchContext } from './figure.ts';
import { timed } from './list.ts';
import { emitRatio, measureSeries } from './measure.ts';

/** The timeout is long, because work that all hosts do at the same moment adds up on this one machine. */
const command_limit_ms = 180_000;

function skein(node: LabNode, ...args: readonly string[]): ReturnType<typeof timed> {
  const env = { PATH: process.env.PATH, HOME: process.env.HOME, SKEIN_SOCKET: node.socket };
  return timed([join(packageRoot(), 'bin', 'skein'), ...args], env, command_limit_ms);
}

/** @param least The minimum number of rows that each list must have. */
export async function measureLists(
  context: BenchContext,
  node: LabNode,
  least: Readonly<Record<'node' | 'instance' | 'job', number>>,
): Promise<void> {
  for (const [kind, rows] of Object.entries(least)) {
    const times = measureSeries(context, `scale/skein ${kind} list`, 'ms', { kind: 'below', value: 500 });
    let lines = 0;
    for (let round = 0; round <= context.trials; round++) {
      context.signal.throwIfAborted();
      const [time_ms, text] = await skein(node, kind, 'list');
      lines = text.split('\n').length - 1;
      if (lines < rows)
        throw new Error(`skein ${kind} list printed ${lines} lines: expected at least ${rows}`);
      // The first round warms up.
      if (round > 0) times.add(time_ms);
    }
    times.emit(`${lines} lines, on a non-voter`);
  }
}

export async function measureVerify(context: BenchContext, node: LabNode): Promise<void> {
  const times = measureSeries(context, 'scale/skein cluster verify', 's', { kind: 'below', value: 3 });
  for (let round = 0; round < Math.min(context.trials, 5); round++) {
    context.signal.throwIfAborted();
    await untilMachineIsCalm(command_limit_ms);
    times.add((await skein(node, 'cluster', 'verify'))[0] / 1000);
  }
  times.emit(`the first took ${times.values[0]!.toFixed(1)} s`);
}

/**
 * Returns the time of an `instance add` in ms. It includes the allocator's choice of a node and the start of
 * the guest.
 */
async function addInstance(node: LabNode): Promise<number> {
  const [time_ms] = await skein(
    node,
    'instance',
    'add',
    '-t',
    'diskless',
    '--no-install',
    '-B',
    'memory=128',
    'timed',
  );
  await runJob(node, { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'timed' });
  return time_ms;
}

/**
 * Times `instance add` in the small and the large cluster alternately, so that the load of the machine
 * affects both.
 * @param rest Waits until the replicas of the large cluster no longer slow down the small one.
 */
export async function measureAdd(
  context: BenchContext,
  small: LabNode,
  large: LabNode,
  nodes: number,
  rest?: () => Promise<void>,
): Promise<void> {
  const name = `scale/instance add, ${nodes} nodes`;
  const [few, many] = [
    measureSeries(context, `${name}: the 3 beside`, 'ms'),
    measureSeries(context, name, 'ms'),
  ];
  for (let round = -2; round < context.trials; round++) {
    context.signal.throwIfAborted();
    await rest?.();
    const [few_ms, many_ms] = [await addInstance(small), await addInstance(large)];
    if (round < 0) continue;
    few.add(few_ms);
    many.add(many_ms);
  }
  const ratio = many.emit('on a non-voter') / few.emit('on a follower');
  emitRatio(context, `${name} : 3 nodes`, ratio, { kind: 'below', value: 1.5 });
}
