/**
 * Runs files of test/plan.ts, installs what they need, and records their results
 * (docs/internals/testing.md).
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { planFiles } from '../suites.ts';
import { newGroup } from './cgroup.ts';
import { changedPaths, headOf } from './change.ts';
import {
  type Choice,
  ciQueue,
  durationOf,
  gateQueue,
  inOrder,
  oldestQueue,
  remainingQueue,
  secondsOf,
} from './choose.ts';
import { type Inputs, readInputs } from './inputs.ts';
import { installBasics, installNeeds } from './install.ts';
import { addResult, damagedLines, readRecord, record_path } from './record.ts';
import { runFile } from './run-file.ts';
import { runQueue } from './schedule.ts';
import { type Status, statusLines, statusOf, statusSummary } from './status.ts';

const usage = `Usage: npm run test:plan -- [--dry-run] [FILE… | --gate | --ci SECONDS | --oldest | --status]
  (nothing)     run all files that have not passed on this source
  FILE…         run these files of test/plan.ts
  --gate        run the files that every run of CI includes
  --ci SECONDS  run what CI chooses, if it has already spent this time
  --oldest      test the last commit at low priority, oldest results first, until it is stopped
  --status      list the recorded results, and succeed only if all files have passed on this source
  --dry-run     print the files in their order, and run nothing`;

const checkout = join(import.meta.dirname, '../..');
/** CI starts only files that should end by minute 40, and stops those that still run at minute 42. */
const ci_ends_s = 40 * 60;
const ci_stops_s = 42 * 60;

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

function readArguments() {
  const flag = { type: 'boolean' } as const;
  const options = { help: flag, 'dry-run': flag, gate: flag, oldest: flag, status: flag };
  try {
    return parseArgs({ options: { ...options, ci: { type: 'string' } }, allowPositionals: true });
  } catch (error) {
    return refuse(`${(error as Error).message}\n${usage}`);
  }
}

const { values, positionals } = readArguments();
if (values.help) {
  console.log(usage);
  process.exit(0);
}
if ([values.gate, values.ci, values.oldest, values.status, positionals[0]].filter(Boolean).length > 1)
  refuse(`Choose only one of these ways to select files.\n${usage}`);
if (!/^\d+$/.test(values.ci ?? '0')) refuse(`--ci is "${values.ci}", but it must be a number of seconds.`);

const now = (): number => Number(values.ci ?? 0) + process.uptime();
const interrupted = new AbortController();
const totals = { passed: 0, failed: 0, skipped: 0 };
const failed_files = new Set<string>();

function say(text: string): void {
  const seconds = Math.floor(now());
  console.log(
    `${String(Math.floor(seconds / 60)).padStart(3)}:${String(seconds % 60).padStart(2, '0')}  ${text}`,
  );
}

function inputsOf(root: string): Inputs {
  return (
    readInputs(root) ?? refuse('Results belong to the files that git knows, so this needs a git checkout.')
  );
}

function statusesOf(root: string): readonly Status[] {
  const [inputs, record] = [inputsOf(root), readRecord(checkout)];
  return planFiles().map((file) => statusOf(file, inputs.keyOf(file), record));
}

function chooseQueue(all: readonly Status[]): readonly Choice[] {
  if (values.gate) return gateQueue(all);
  if (values.oldest) return oldestQueue(all, String(Date.now()));
  if (values.ci !== undefined) {
    const change = { paths: changedPaths(checkout), ownFiles: inputsOf(checkout).ownFiles };
    return ciQueue(all, change, ci_ends_s - Number(values.ci), headOf(checkout) ?? '');
  }
  if (positionals.length === 0) return remainingQueue(all);
  const named = (path: string): Status =>
    all.find(({ file }) => file.path === path) ??
    refuse(`${path} is not a file of test/plan.ts. If it is in the quick suite, use: npm test -- FILE`);
  const paths = positionals.map((path) => relative(checkout, resolve(path)));
  return inOrder('named', [...new Set(paths)].map(named));
}

async function runChoice(root: string, choice: Choice, first_cpu: number): Promise<void> {
  const { file, key, latest, why } = choice;
  const signals = [interrupted.signal];
  if (values.ci !== undefined && why !== 'gate')
    signals.push(AbortSignal.timeout(Math.ceil(1000 * (ci_stops_s - now()))));
  const signal = AbortSignal.any(signals);
  // A signal that has arrived during an installation is handled only now.
  await setTimeout(10);
  if (signal.aborted) return;
  const limit_s = latest?.seconds === undefined ? 3_600 : Math.max(600, 4 * latest.seconds);
  // The swarm's own default would add eight minutes to the gate.
  const env = { SKEIN_TEST_FIRST_CPU: String(first_cpu), SKEIN_SWARM_S: '60' };
  say(`Starting ${file.path} (${why})`);
  const outcome = await runFile(file.path, limit_s, { root, env, signal });
  if (signal.aborted) return say(`Stopped ${file.path} before its end, so it has no result.`);
  const { seconds, cpu_seconds, failed } = outcome;
  for (const count of ['passed', 'failed', 'skipped'] as const) totals[count] += outcome[count];
  say(`${failed > 0 ? 'FAILED' : 'Passed'} ${file.path} in ${Math.ceil(seconds)} s`);
  if (failed === 0 && latest?.failed_key === key)
    say(`${file.path} is FLAKY, because it has failed on this source.`);
  if (failed > 0) {
    failed_files.add(file.path);
    console.log(outcome.output);
  }
  if (inputsOf(root).keyOf(file) === key)
    addResult(checkout, { path: file.path, key, passed: failed === 0, seconds, cpu_seconds });
  else say('This result is not recorded, because the source has changed since the build.');
}

async function runAll(root: string, queue: readonly Choice[], isWanted = (): boolean => true): Promise<void> {
  if (queue.length === 0) return;
  // The tests run the bundles, and the results of stale bundles must not count for this source.
  execFileSync(process.execPath, ['scripts/build.mjs'], { cwd: root, stdio: 'inherit', timeout: 3_600_000 });
  await setTimeout(10);
  /** The running file that binds its host of User-Mode Linux to the first CPU. */
  let on_first_cpu: Choice | undefined;
  await runQueue(queue, {
    mayStart: (choice) =>
      !interrupted.signal.aborted &&
      isWanted() &&
      (values.ci === undefined || choice.why === 'gate' || now() + secondsOf(choice) <= ci_ends_s),
    install(needs) {
      say(`Installing what is missing for: ${needs.join(', ')}`);
      installNeeds(needs);
    },
    async run(choice) {
      if (choice.file.needs?.includes('uml')) on_first_cpu ??= choice;
      await runChoice(root, choice, on_first_cpu === undefined || on_first_cpu === choice ? 0 : 1);
      if (on_first_cpu === choice) on_first_cpu = undefined;
    },
  });
}

/** Tests the last commit in a clone, so that the checkout can be edited and built meanwhile. */
async function runOldest(): Promise<void> {
  setPriority(19);
  const group = newGroup('cpu', process.pid);
  group?.lowerPriority();
  process.once('exit', () => group?.remove());
  mkdirSync(join(checkout, 'build'), { recursive: true });
  while (!interrupted.signal.aborted) {
    const commit = headOf(checkout) ?? refuse('This checkout has no commit to test.');
    const clone = mkdtempSync(join(checkout, 'build/oldest-'));
    const run = (program: string, ...args: readonly string[]): unknown =>
      execFileSync(program, args, { cwd: clone, timeout: 600_000 });
    try {
      // Sandboxed programs run as other users, and `mkdtemp` admits only the owner.
      run('chmod', '755', '.');
      run('git', 'clone', '--quiet', '--shared', '--no-checkout', checkout, '.');
      run('git', 'checkout', '--quiet', '--detach', commit);
      run('cp', '--archive', '--link', join(checkout, 'node_modules'), '.');
      say(`Testing commit ${commit.slice(0, 8)}`);
      const committed = statusesOf(clone).filter(
        ({ file }) => file.parts || existsSync(join(clone, file.path)),
      );
      await runAll(clone, chooseQueue(committed), () => headOf(checkout) === commit);
    } finally {
      rmSync(clone, { recursive: true, force: true });
    }
  }
}

if (values.status) {
  const all = statusesOf(checkout);
  console.log([...statusLines(all, Date.now()), statusSummary(all)].join('\n'));
  for (const line of damagedLines(checkout))
    console.log(`This edited line of the record is ignored: ${line}`);
  process.exitCode = all.every(({ verdict }) => verdict === 'passed') ? 0 : 1;
} else if (values['dry-run']) {
  const budget_s = values.ci === undefined ? Number.POSITIVE_INFINITY : ci_ends_s - Number(values.ci);
  const queue = chooseQueue(statusesOf(checkout)).filter(
    ({ why }, index, all) => why === 'gate' || durationOf(all.slice(0, index + 1)) <= budget_s,
  );
  for (const { why, file, latest } of queue)
    console.log(
      `${why.padEnd(14)} ${file.path} (${latest?.seconds ? `${latest.seconds} s` : 'not measured'})`,
    );
  console.log(
    `These would take about ${Math.ceil(durationOf(queue) / 60)} min, if an unmeasured file takes five.`,
  );
} else {
  const queue = chooseQueue(statusesOf(checkout));
  // .ci/run has done this before the quick suite.
  if (values.ci === undefined) installBasics();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => interrupted.abort());
  await (values.oldest ? runOldest() : runAll(checkout, queue));
  const all = statusesOf(checkout);
  console.log(`\n${statusSummary(all)}\nThe results are in ${record_path}. Commit it to keep them.`);
  if (failed_files.size > 0) console.log(`Failed in this run: ${[...failed_files].join(' ')}`);
  console.log(`\n${totals.passed} passed, ${totals.failed} failed, ${totals.skipped} skipped`);
  const is_full_run = Object.keys(values).length === 0 && positionals.length === 0;
  const is_incomplete = is_full_run
    ? all.some(({ verdict }) => verdict !== 'passed')
    : interrupted.signal.aborted && !values.oldest;
  process.exitCode = totals.failed > 0 || is_incomplete ? 1 : 0;
}
