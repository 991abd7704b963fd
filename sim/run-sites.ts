/**
 * Runs seeds of the simulation of two clusters (sites) that replicate instances to each other.
 *
 *     node sim/run-sites.ts [--seed FIRST] [--seeds COUNT] [--episodes NAME,...] [--trace]
 */

import { parseArgs } from 'node:util';
import { episodes } from './cluster/sites/episodes.ts';
import { runSites } from './cluster/sites/run-sites.ts';
import { Trace } from './kit/trace.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    episodes: { type: 'string' },
    trace: { type: 'boolean', default: false },
  },
});
const [first, count] = [Number(values.seed), Number(values.seeds)];
if (!Number.isInteger(first) || !Number.isInteger(count))
  throw new Error('--seed and --seeds take whole numbers');

const names = values.episodes?.split(',').filter(Boolean);
if (names?.some((name) => !Object.hasOwn(episodes, name)))
  throw new Error(`--episodes takes some of: ${Object.keys(episodes).join()}`);

const print = (line: string): void => void process.stdout.write(`${line}\n`);

for (let seed = first; seed < first + count; seed += 1) {
  const trace = new Trace(1, values.trace ? print : null);
  try {
    print(`seed ${seed}: ${JSON.stringify(await runSites(seed, setImmediate, trace, names))}`);
  } catch (error) {
    print(`seed ${seed} FAILED: ${values.trace ? (error as Error).stack : (error as Error).message}`);
    process.exitCode = 1;
  }
}
