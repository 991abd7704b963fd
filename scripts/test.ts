/**
 * Runs tests (docs/internals/testing.md). It prints the progress, each failure with the command that repeats
 * it, the skips by reason and the totals.
 */
import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { run } from 'node:test';
import { spec, type TestEvent } from 'node:test/reporters';
import { parseArgs } from 'node:util';
import { waiverIfNeeded } from '../src/drivers/process/confinement.ts';
import { useChosenQemu } from '../test/hosts/qemu10.ts';
import { readInputs } from './ci/inputs.ts';
import { addResult } from './ci/record.ts';
import { narrowsTests } from './ci/run-file.ts';
import { preparePackages } from './packages.ts';
import { groupFiles } from './runner/processes.ts';
import { Report } from './runner/report.ts';
import { filesOf, quick_suite, suiteOf, suites } from './suites.ts';

const usage = `Usage: npm test -- [--verbose] [--no-skips] [SUITE…] [FILE…]
  SUITE       one of ${Object.keys(suites).join(', ')}; the default is the quick suite, unit
  FILE        run only these files
  --verbose   print every test, and the duration of every file
  --no-skips  count a skipped test as failed, unless test/expected-skips.ts lists it`;
const root = join(import.meta.dirname, '..');

function refuse(message: string): never {
  console.error(`${message}\n${usage}`);
  process.exit(2);
}

function readArguments() {
  const flag = { type: 'boolean' } as const;
  try {
    return parseArgs({ options: { help: flag, verbose: flag, 'no-skips': flag }, allowPositionals: true });
  } catch (error) {
    return refuse((error as Error).message);
  }
}

const { values, positionals: words } = readArguments();
if (values.help) {
  console.log(usage);
  process.exit(0);
}
const only = words.filter((word) => word.endsWith('.ts')).map((file) => relative('.', file));
const names = words.filter((word) => !word.endsWith('.ts'));
for (const name of names) if (!Object.hasOwn(suites, name)) refuse(`There is no suite "${name}".`);
for (const file of only) if (!existsSync(file)) refuse(`There is no file ${file}.`);

const is_ci = process.env.CI === 'true';
const is_recorded = is_ci && words.length === 0 && !Object.keys(process.env).some(narrowsTests);
const inputs = readInputs(root);
preparePackages();
// Some tests start this program again.
process.env.SKEIN_INSTALL_PACKAGES = 'no';
// The tests of the drivers stand in for the agent of a lab.
Object.assign(process.env, waiverIfNeeded());
useChosenQemu();
process.env.SKEIN_TEST_SEED ??= String(inputs?.seed ?? 1);
const seed = `SKEIN_TEST_SEED=${process.env.SKEIN_TEST_SEED}`;

const no_skips = values['no-skips'] || is_ci;
const report = new Report(no_skips, (file) => `${seed} npm test -- ${no_skips ? '--no-skips ' : ''}${file}`);
/** After a signal, the running files clean up, and the totals are still printed. */
const stopped = new AbortController();
for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => stopped.abort());

async function runProcess(files: readonly string[], timeout_ms: number): Promise<void> {
  const is_shared = files.length > 1;
  const events = run({
    files: is_shared ? [join(import.meta.dirname, 'runner/shared-process.ts')] : files,
    argv: is_shared ? files : [],
    timeout: timeout_ms,
    execArgv: ['--import', join(import.meta.dirname, 'runner/preload.ts')],
    signal: stopped.signal,
  });
  const { add, end } = report.follow(files);
  const printer = values.verbose ? spec() : undefined;
  printer?.pipe(process.stdout, { end: false });
  for await (const event of events as AsyncIterable<TestEvent>) {
    if (stopped.signal.aborted) continue;
    add(event);
    // Node's own totals belong to no file.
    if (event.type !== 'test:diagnostic' || event.data.file !== undefined) printer?.write(event);
  }
  end(stopped.signal.aborted);
}

async function runSuite(name: string, files: readonly string[]): Promise<void> {
  const { concurrency, timeout_ms } = suites[name]!;
  const queue = name === 'unit' ? [...groupFiles(files)] : files.map((file) => [file]);
  console.log(`Running ${files.length} of the files of the suite ${name}, with ${seed}`);
  const tenths = (count: number): number => Math.floor((10 * count) / files.length);
  let done = 0;
  async function work(): Promise<void> {
    for (let next = queue.shift(); next && !stopped.signal.aborted; next = queue.shift()) {
      await runProcess(next, timeout_ms);
      done += next.length;
      if (tenths(done) > tenths(done - next.length) && files.length > 1)
        console.log(`${process.uptime().toFixed(0).padStart(5)} s  ${done} of ${files.length} files`);
    }
  }
  await Promise.all(Array.from({ length: concurrency }, work));
}

const wanted =
  only.length > 0
    ? Map.groupBy(new Set(only), (file) => names[0] ?? suiteOf(file) ?? 'unit')
    : new Map((names.length > 0 ? names : ['unit']).map((name) => [name, filesOf(name)]));
for (const [name, files] of wanted) if (!stopped.signal.aborted) await runSuite(name, files);
if (values.verbose)
  for (const [file, seconds] of [...report.seconds].sort(([, a], [, b]) => a - b))
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${file}`);
if (stopped.signal.aborted) console.log('The run was stopped before its end.');
console.log(report.summary());
const passed = report.failed === 0 && !stopped.signal.aborted;
const key = is_recorded && !stopped.signal.aborted ? inputs?.keyOf(quick_suite) : undefined;
if (key !== undefined && key === readInputs(root)?.keyOf(quick_suite))
  addResult(root, { path: quick_suite.path, key, passed, seconds: process.uptime() });
process.exitCode = passed ? 0 : 1;
