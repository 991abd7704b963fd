/**
 * Runs test suites (docs/internals/testing.md): `node scripts/test.ts [--no-skips] [SUITE…]
 * [FILE…]`. The default is the quick suite, `unit`. It prints each file's duration, and ends with the first
 * failures and one line of totals. With `--no-skips` or CI=true, a skipped test counts as failed, unless
 * test/expected-skips.ts lists it.
 *
 * Random test cases are seeded from SKEIN_TEST_SEED. By default the seed is derived from the committed
 * contents of src. Every change of the code therefore gets other cases, and the same code gets the same cases
 * everywhere.
 */
import { spawnSync } from 'node:child_process';
import { relative, resolve } from 'node:path';
import { finished } from 'node:stream/promises';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { fileURLToPath } from 'node:url';
import { format, parseArgs } from 'node:util';
import { isExpectedSkip } from '../test/expected-skips.ts';
import { useChosenQemu } from '../test/hosts/qemu10.ts';
import { installPackages, missingPackages } from './packages.ts';
import { filesOf, suites } from './suites.ts';

/**
 * Installs missing Debian packages. Without root it only names them, and the tests that need them skip
 * themselves.
 */
function preparePackages(): void {
  const missing = missingPackages();
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name).join(' ');
  if (process.getuid?.() !== 0) {
    process.stdout.write(`Tests that need root or these Debian packages are skipped: ${names}\n`);
    return;
  }
  process.stdout.write(`Installing Debian packages: ${names}\n`);
  installPackages(missing.map(({ name }) => name));
}

/** Derives a seed from the git tree of src. Returns 1 outside of a git checkout. */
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

/**
 * Failures are collected for the summary, because the runner prints each with its suite, which may be
 * thousands of lines earlier.
 */
const failures: string[] = [];

/** SIGTERM also ends the running files, and the report is still printed. */
const stopped = new AbortController();
process.once('SIGTERM', () => stopped.abort());

/**
 * Runs a suite through the API of node:test. `node --test` would sort the files by name, so the slowest could
 * start last.
 */
async function runSuite(name: string, only: readonly string[], no_skips: boolean): Promise<Counts> {
  const { concurrency, timeout_ms } = suites[name]!;
  const found = only.length > 0 ? only : filesOf(name);
  const files = [...new Set(found)].map((file) => resolve(file));
  const counts: Counts = { pass: 0, fail: 0, skipped: 0 };
  if (files.length === 0) return counts;
  process.stdout.write(`\n# ${name}: ${files.length} files\n`);
  const loaded_first = fileURLToPath(new URL('light-test-runner.ts', import.meta.url));
  const events = run({
    files,
    concurrency,
    timeout: timeout_ms,
    execArgv: ['--import', loaded_first],
    signal: stopped.signal,
  });
  const durations: { readonly file: string; readonly seconds: number }[] = [];
  const skips = { expected: 0, unexpected: 0 };
  events.on('test:pass', ({ name: title, file: declared_in = '', entryFile: file = declared_in, skip }) => {
    // The summary does not count skipped suites.
    if (!no_skips || !skip) return;
    if (isExpectedSkip(relative('.', file), skip)) {
      skips.expected += 1;
      return;
    }
    skips.unexpected += 1;
    failures.push(`\nSkipped, but it must run: ${title} (${relative('.', file)})\n${skip}\n`);
  });
  events.on('test:summary', ({ file, counts: all, duration_ms }) => {
    if (file !== undefined) {
      durations.push({ file: relative('.', file), seconds: duration_ms / 1000 });
      return;
    }
    counts.pass = all.passed;
    counts.fail = all.tests - all.passed - all.skipped - all.todo;
    counts.skipped = all.skipped;
  });
  events.on('test:fail', ({ name: title, file = '', details: { error } }) => {
    if ((error as { failureType?: string }).failureType === 'subtestsFailed') return;
    // An error that could not be serialized arrives without a prototype, and `String()` would throw on it.
    const reason = format('%s', error.cause ?? error).slice(0, 2_000);
    failures.push(`\nFailed: ${title} (${relative('.', file)})\n${reason}\n`);
  });
  const report = events.compose(spec());
  report.pipe(process.stdout, { end: false });
  await finished(report);
  for (const { file, seconds } of durations.sort((a, b) => a.seconds - b.seconds))
    process.stdout.write(`${seconds.toFixed(1).padStart(7)} s  ${file}\n`);
  return no_skips ? { ...counts, fail: counts.fail + skips.unexpected, skipped: skips.expected } : counts;
}

const { values, positionals: words } = parseArgs({
  options: { 'no-skips': { type: 'boolean', default: false } },
  allowPositionals: true,
});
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
useChosenQemu();
process.env.SKEIN_TEST_SEED ??= String(seedOfCommit());
process.stdout.write(`SKEIN_TEST_SEED=${process.env.SKEIN_TEST_SEED}\n`);
const total: Counts = { pass: 0, fail: 0, skipped: 0 };
for (const name of names) {
  const counts = await runSuite(name, only, values['no-skips'] || process.env.CI === 'true');
  total.pass += counts.pass;
  total.fail += counts.fail;
  total.skipped += counts.skipped;
}
process.stdout.write(failures.slice(0, 10).join(''));
process.stdout.write(`\n${total.pass} passed, ${total.fail} failed, ${total.skipped} skipped\n`);
process.exitCode = total.fail === 0 ? 0 : 1;
