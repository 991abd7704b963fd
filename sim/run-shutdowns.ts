/**
 * Runs seeds of the simulation of planned shutdowns.
 *
 *     node sim/run-shutdowns.ts [--seed FIRST] [--seeds COUNT] [--trace]
 */

import { parseArgs } from 'node:util';
import { runShutdowns } from './cluster/runs/run-shutdowns.ts';
import { Trace } from './kit/trace.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    trace: { type: 'boolean', default: false },
  },
});
const [first, count] = [Number(values.seed), Number(values.seeds)];
if (!Number.isInteger(first) || !Number.isInteger(count))
  throw new Error('--seed and --seeds take whole numbers');

const print = (line: string): void => void process.stdout.write(`${line}\n`);

for (let seed = first; seed < first + count; seed += 1) {
  try {
    await runShutdowns(seed, setImmediate, new Trace(1, values.trace ? print : null));
    print(`seed ${seed}: passed`);
  } catch (error) {
    print(`seed ${seed} FAILED: ${(error as Error).message}`);
    process.exitCode = 1;
  }
}
