/**
 * Runs real guests under real faults for any number of rounds. It needs root and QEMU.
 *
 *     node test/long/guests.ts [--rounds N] [--seed S] [--first N] [--lease scaled|default]
 *                              [--only STRIKE,…]
 *
 * A failed round ends the run and prints the command that replays it. After SIGINT or SIGTERM, the run ends
 * when the current round has finished. The hosts' logs are kept in the directory SKEIN_TEST_LOGS.
 */
import { parseArgs } from 'node:util';
import { formatSeed, parseSeed } from '../../sim/kit/seed.ts';
import { withLab } from '../cluster/support.ts';
import { endWorld, makeWorld, world_options } from './record-world.ts';
import { runRounds } from './rounds.ts';
import { strikes } from './strikes.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '200' },
    first: { type: 'string', default: '1' },
    seed: { type: 'string', default: String(Date.now() % 2 ** 32) },
    lease: { type: 'string', default: 'scaled' },
    only: { type: 'string' },
  },
});

function whole(name: 'rounds' | 'first'): number {
  const number = Number(values[name]);
  if (Number.isInteger(number) && number > 0) return number;
  throw new RangeError(`--${name} ${values[name]}: expected a whole number from 1`);
}

const { lease } = values;
if (lease !== 'scaled' && lease !== 'default')
  throw new RangeError(`--lease ${lease}: expected scaled or default`);
const only = values.only?.split(',');
const unknown = only?.find((kind) => !(kind in strikes));
if (unknown !== undefined)
  throw new RangeError(`--only ${unknown}: expected some of ${Object.keys(strikes).join(', ')}`);
const seed = parseSeed(values.seed);
const [rounds, first] = [whole('rounds'), whole('first')];

// Enable the test hooks that crash an agent at a chosen Raft entry of a job (migration-entries.ts).
process.env.SKEIN_TEST = '1';

const end = new AbortController();
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => end.abort());
const cleaning: (() => Promise<void>)[] = [];
const say = (text: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);
say(`seed ${formatSeed(seed)}, ${rounds} rounds from ${first}, ${lease} leases`);
try {
  const lab = await withLab({ after: (clean) => void cleaning.push(clean) }, { ...world_options, lease });
  const world = await makeWorld(lab);
  cleaning.push(async () => endWorld(world));
  await runRounds(world, { seed, first, rounds, ...(only ? { only } : {}), say, signal: end.signal });
  say(end.signal.aborted ? 'told to end: no breach' : `${rounds} rounds, no breach`);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
} finally {
  for (const clean of cleaning.reverse()) await clean();
}
