/**
 * Runs suites of tests (docs/internals/testing.md): `node scripts/test.ts [SUITE…] [FILE…]`, by default the quick suite `unit`.
 * Ends with the first failures and one line of counts over all of them.
 *
 * Random cases are drawn from SKEIN_TEST_SEED. Unless it is set, it comes from what is committed in src, so every change
 * of the code gets other cases, and the same code gets the same cases everywhere.
 */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { finished } from 'node:stream/promises';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { fileURLToPath } from 'node:url';
import { installPackages, missingPackages } from './packages.ts';

interface Suite {
  /** Patterns, in the order in which files begin: the slowest first, so that both processors finish together. */
  readonly files: readonly string[];
  readonly concurrency: number;
  readonly timeout_ms: number;
}

/** A file belongs to the first suite here that matches it. Most tests of real agents wait, so two run at once. */
const suites: Readonly<Record<string, Suite>> = {
  // With these, CI would not end within its hour.
  slow: {
    files: [
      'test/conformance/htools-hspace.test.ts',
      'test/cluster/{ganeti-move,leave-leader-death,load,mirror-copies,moving-in}.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 600_000,
  },
  peers: {
    files: [
      'test/cluster/ganeti*.test.ts',
      'test/conformance/{htools-*,rapi-client,ganeti-*,arithmetic}.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 600_000,
  },
  unit: {
    files: [
      'sim/scenarios/*.test.ts',
      'test/smoke/*.test.ts',
      '{src,cli,scripts,bench}/**/*.test.ts',
      'test/ui/*.test.ts',
      'test/conformance/**/*.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 300_000,
  },
  swarm: { files: ['test/simulator/*.test.ts'], concurrency: 1, timeout_ms: 2_400_000 },
  simulator: { files: ['sim/**/*.test.ts'], concurrency: 2, timeout_ms: 180_000 },
  cluster: {
    files: [
      'test/cluster/{drain,failover,guests,jobs-leader-death,migration,mirror}.test.ts',
      'test/cluster/**/*.test.ts',
      'test/long/**/*.test.ts',
    ],
    concurrency: 2,
    timeout_ms: 600_000,
  },
  package: { files: ['test/package/*.test.ts'], concurrency: 1, timeout_ms: 600_000 },
  hosts: { files: ['test/hosts/*.test.ts'], concurrency: 1, timeout_ms: 2_400_000 },
};

function filesOf(name: string): readonly string[] {
  const taken = new Set<string>();
  for (const [each, { files }] of Object.entries(suites)) {
    const own = files.flatMap((pattern) => globSync(pattern).sort()).filter((file) => !taken.has(file));
    if (each === name) return own;
    for (const file of own) taken.add(file);
  }
  return [];
}

/** Without root, the tests that need a missing package skip themselves and say so. */
function preparePackages(): void {
  const missing = missingPackages();
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name).join(' ');
  if (process.getuid?.() !== 0) {
    process.stdout.write(`Tests that need root or these Debian packages are skipped: ${names}\n`);
    return;
  }
  process.stdout.write(`Installing Debian packages: ${names}\n`);
  installPackages(missing);
}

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

/** The runner prints a failure with its suite, which may be thousands of lines before the end of the output. */
const failures: string[] = [];

/** By the runner's own API: the command sorts files by name, and what takes longest would begin last. */
async function runSuite(name: string, only: readonly string[]): Promise<Counts> {
  const { concurrency, timeout_ms } = suites[name]!;
  const found = only.length > 0 ? only : filesOf(name);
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
  events.on('test:fail', ({ name: title, file = '', details: { error } }) => {
    if ((error as { failureType?: string }).failureType === 'subtestsFailed') return;
    const reason = String(error.cause ?? error).slice(0, 2_000);
    failures.push(`\nFailed: ${title} (${relative('.', file)})\n${reason}\n`);
  });
  const report = events.compose(spec());
  report.pipe(process.stdout, { end: false });
  await finished(report);
  return counts;
}

const words = process.argv.slice(2);
const only = words.filter((word) => word.endsWith('.ts'));
const wanted = words.filter((word) => !only.includes(word));
const names = wanted.length > 0 ? wanted : ['unit'];
for (const name of names) {
  if (!suites[name]) {
    process.stderr.write(`unknown suite "${name}"; known: ${Object.keys(suites).join(', ')}\n`);
    process.exit(2);
  }
}
preparePackages();
process.env.SKEIN_TEST_SEED ??= String(seedOfCommit());
process.stdout.write(`SKEIN_TEST_SEED=${process.env.SKEIN_TEST_SEED}\n`);
const total: Counts = { pass: 0, fail: 0, skipped: 0 };
for (const name of names) {
  const counts = await runSuite(name, only);
  total.pass += counts.pass;
  total.fail += counts.fail;
  total.skipped += counts.skipped;
}
process.stdout.write(failures.slice(0, 10).join(''));
process.stdout.write(`\n${total.pass} passed, ${total.fail} failed, ${total.skipped} skipped\n`);
process.exitCode = total.fail === 0 ? 0 : 1;
