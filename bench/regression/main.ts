/**
 * `npm run bench:regression`: flags the headline figures that have become worse since the previous release.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { packageRoot } from '../../cli/lab/host.ts';
import { whyNoRelease } from '../../test/cluster/support-old-keeper.ts';
import { buildRelease, latest_release } from '../../test/cluster/support-upgrade.ts';
import { alternate, type Runner } from './alternate.ts';
import { type Benchmark, benchmarks } from './benchmarks.ts';
import { comparisonTable, flagged_percent, type Sample, type Version } from './compare.ts';

/** The time for measuring. The rest of the ten-minute budget lets the last round end and remove its lab. */
const measuring_ms = 555_000;

const names = benchmarks.map(({ name }) => name);
const help = `Usage: npm run bench:regression -- [options]
Flags each headline figure that is ${flagged_percent} % worse than in the previous release, within ten minutes.
  --against COMMIT  the commit to compare with (${latest_release})
  --only NAME       one of ${names.join(', ')}; may be given again
`;

const say = (line: string): void => void process.stderr.write(`${line}\n`);

async function measureInChild(
  root: string,
  { name }: Benchmark,
  stop: AbortSignal,
): Promise<readonly Sample[]> {
  const child = fork(join(import.meta.dirname, 'measure.ts'), [root, name], { serialization: 'advanced' });
  let result: readonly Sample[] | string = 'its process has ended without a result';
  child.once('message', (message: typeof result) => {
    result = message;
  });
  stop.addEventListener('abort', () => child.connected && child.send((stop.reason as Error).message));
  await once(child, 'close');
  if (typeof result === 'string') throw new Error(result);
  return result;
}

function createRunner(roots: Readonly<Record<Version, string>>): Runner {
  const stop = new AbortController();
  const remainingMs = (): number => (stop.signal.aborted ? 0 : measuring_ms - 1000 * process.uptime());
  setTimeout(() => stop.abort(new Error('the time is up')), remainingMs());
  for (const name of ['SIGINT', 'SIGTERM']) process.once(name, () => stop.abort(new Error('interrupted')));
  return {
    remainingMs,
    async measure(benchmark, version) {
      say(`${process.uptime().toFixed(0)} s: ${benchmark.name} of the ${version}`);
      try {
        stop.signal.throwIfAborted();
        return await measureInChild(roots[version], benchmark, stop.signal);
      } catch (error) {
        say(`${benchmark.name} of the ${version} failed: ${(error as Error).message}`);
        return [];
      }
    },
  };
}

async function compareWith(commit: string, chosen: readonly Benchmark[]): Promise<number> {
  const release = realpathSync(mkdtempSync(join(tmpdir(), 'skein-bench-')));
  try {
    const runner = createRunner({ release, checkout: packageRoot() });
    buildRelease(release, commit);
    const comparisons = await alternate(chosen, runner);
    process.stdout.write(`${comparisonTable(commit, comparisons).join('\n')}\n`);
    return comparisons.every(({ result }) => result === 'ok') ? 0 : 1;
  } finally {
    rmSync(release, { recursive: true, force: true });
  }
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      against: { type: 'string', default: latest_release },
      only: { type: 'string', multiple: true, default: names },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(help);
    return 0;
  }
  const unknown = values.only.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`--only "${unknown}": expected one of ${names.join(', ')}`);
  const obstacle =
    process.getuid?.() === 0 ? whyNoRelease(values.against) : 'needs root, for network namespaces';
  if (obstacle) throw new Error(`the comparison ${obstacle}`);
  const chosen = benchmarks.filter(({ name }) => values.only.includes(name));
  return compareWith(values.against, chosen);
}

main().then(
  (status) => process.exit(status),
  (error: Error) => {
    say(`bench: ${error.message}\nTry: npm run bench:regression -- --help`);
    process.exit(2);
  },
);
