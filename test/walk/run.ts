/** Runs one walk from the command line. See docs/internals/walk.md. */
import { parseArgs } from 'node:util';
import { isSiteName, sites } from './sites/all.ts';
import { runWalk } from './steps.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: { on: text, seed: text, steps: text, seconds: text, only: text, faults: text },
});

function fail(message: string): never {
  console.error(message);
  process.exit(2);
}

function numberIn(option: 'seed' | 'steps' | 'seconds' | 'faults'): number | undefined {
  const value = values[option];
  if (value === undefined) return undefined;
  return Number(value) >= 0 ? Number(value) : fail(`--${option} ${value}: expected a number`);
}

const { on = 'files', only } = values;
if (!isSiteName(on)) fail(`--on ${on}: expected one of ${Object.keys(sites).join(', ')}`);
const obstacle = await sites[on].prepare();
if (obstacle) fail(`the walk on ${on} ${obstacle}`);

const cleaning: (() => Promise<void>)[] = [];
async function finish(status: number): Promise<void> {
  for (const clean of cleaning.splice(0)) await clean();
  process.exit(status);
}
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => void finish(130));

try {
  const summary = await runWalk(
    { after: (clean) => void cleaning.push(clean) },
    {
      on,
      only,
      seed: numberIn('seed') ?? 1,
      steps: numberIn('steps') ?? 100,
      seconds: numberIn('seconds'),
      faults: numberIn('faults'),
      print: console.log,
    },
  );
  console.log(summary);
  await finish(0);
} catch (error) {
  console.error(error);
  await finish(1);
}
