/**
 * All tests: units first, then the simulators' swarm, then the clusters of real processes. These wait most of the time: two
 * files at once take half as long, and more of them would make a slow machine look like lost nodes.
 * `node scripts/test.ts [unit|simulator|cluster] [file…]`. Ends with the runner's own counts, summed over all.
 *
 * What tests draw at random is drawn from SKEIN_TEST_SEED, and that from what is committed in src, unless it is set: other
 * cases with every change of the code, the same ones wherever it is tested.
 */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { resolve } from 'node:path';
import { finished } from 'node:stream/promises';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { fileURLToPath } from 'node:url';

const suites: Record<
  string,
  { readonly files: readonly string[]; readonly concurrency: number; readonly timeout_ms: number }
> = {
  unit: {
    // Those that take minutes begin first, lest one processor waits for the other at the end.
    files: [
      'test/conformance/htools-hspace.test.ts',
      'test/conformance/**/*.test.ts',
      'src/**/*.test.ts',
      'cli/**/*.test.ts',
      'sim/**/*.test.ts',
      'scripts/**/*.test.ts',
      'bench/**/*.test.ts',
      'test/long/**/*.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 180_000,
  },
  simulator: { files: ['test/simulator/**/*.test.ts'], concurrency: 1, timeout_ms: 2_400_000 },
  cluster: {
    files: [
      'test/cluster/{drain,failover,ganeti,guests,jobs-leader-death,migration,mirror}.test.ts',
      'test/cluster/**/*.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 600_000,
  },
};

/** 1 outside of a git checkout. */
function seedOfCommit(): number {
  const { stdout } = spawnSync('git', ['rev-parse', '--verify', 'HEAD:src'], {
    encoding: 'utf8',
    timeout: 10_000,
  });
  return Number.parseInt(stdout?.slice(0, 7) || '1', 16);
}

interface Counts {
  pass: number;
  fail: number;
  skipped: number;
}

/** By the runner's own API: the command sorts files by name, and what takes longest would begin last. */
async function runSuite(name: string, only: readonly string[]): Promise<Counts> {
  const { concurrency, timeout_ms, ...suite } = suites[name]!;
  const found = only.length > 0 ? only : suite.files.flatMap((pattern) => globSync(pattern).sort());
  const files = [...new Set(found)].map((file) => resolve(file));
  const counts: Counts = { pass: 0, fail: 0, skipped: 0 };
  if (files.length === 0) return counts;
  process.stdout.write(`\n# ${name}: ${files.length} files\n`);
  const loaded_first = fileURLToPath(new URL('light-test-runner.ts', import.meta.url));
  const events = run({ files, concurrency, timeout: timeout_ms, execArgv: ['--import', loaded_first] });
  events.on('test:summary', ({ file, counts: all }) => {
    if (file !== undefined) return;
    counts.pass = all.passed;
    counts.fail = all.tests - all.passed - all.skipped - all.todo;
    counts.skipped = all.skipped;
  });
  const report = events.compose(spec());
  report.pipe(process.stdout, { end: false });
  await finished(report);
  return counts;
}

const [wanted, ...only] = process.argv.slice(2);
const names = wanted === undefined ? Object.keys(suites) : [wanted];
for (const name of names) {
  if (!suites[name]) {
    process.stderr.write(`unknown suite "${name}"; known: ${Object.keys(suites).join(', ')}\n`);
    process.exit(2);
  }
}
process.env.SKEIN_TEST_SEED ??= String(seedOfCommit());
process.stdout.write(`SKEIN_TEST_SEED=${process.env.SKEIN_TEST_SEED}\n`);
const total: Counts = { pass: 0, fail: 0, skipped: 0 };
for (const name of names) {
  const counts = await runSuite(name, only);
  total.pass += counts.pass;
  total.fail += counts.fail;
  total.skipped += counts.skipped;
}
process.stdout.write(`\n${total.pass} passed, ${total.fail} failed, ${total.skipped} skipped\n`);
process.exitCode = total.fail === 0 ? 0 : 1;
