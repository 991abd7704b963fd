/**
 * Runs the files of test/plan.ts that CI chooses for this commit (docs/internals/testing.md), and installs
 * what they need: `node scripts/ci/main.ts [--dry-run] [--spent SECONDS] [FILE…]`. If files are named, only
 * those run. Each result is added to the record of test results, and `--status` shows the recorded results
 * for this source tree. `--update-plan` writes the recorded times into the plan.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { plan, type TestFile } from '../../test/plan.ts';
import { changeOf, headOf } from './change.ts';
import { type Choice, namedQueue, packShares, queueOf, select, shareOfCommit, testFiles } from './choose.ts';
import { divide, quick_suite, remainingQueue, statusLines } from './full-run.ts';
import { installNeeds } from './install.ts';
import { by_load, in_pairs } from './overlap.ts';
import { readRecord, recorder } from './record.ts';
import { type Outcome, runFile, testArguments } from './run-file.ts';
import { imaginedMachine, type Machine, runQueue } from './schedule.ts';
import { type Source, sourceOf } from './source.ts';
import { withMeasurements } from './update-plan.ts';

const root = join(import.meta.dirname, '../..');
const record_dir = process.env.SKEIN_CI_RECORD || join(root, '.ci/record');
/**
 * What .ci/run spends before this program, on installation, the quick suite (ten minutes) and
 * `npm run check`.
 */
const usually_spent_s = 12 * 60;

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

function refuse(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

function clock(seconds: number): string {
  return `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, '0')}`.padStart(6);
}

function sayFiles(title: string, files: readonly TestFile[]): void {
  if (files.length > 0) say(`\n${title}: ${files.map(({ path }) => path).join(' ')}`);
}

function numberOf(name: string, text: string): number {
  const number = Number(text);
  return number >= 0 ? number : refuse(`${name} is "${text}", but it must be a number that is not negative.`);
}

/** The files of a full run, or of its part in SKEIN_CI_PART. */
function fullRunOf(files: readonly TestFile[]): readonly TestFile[] {
  const all = [quick_suite, ...files];
  const wanted = process.env.SKEIN_CI_PART || '1/1';
  const [part = 0, count = 0] = /^(\d{1,2})\/(\d{1,2})$/.exec(wanted)?.slice(1).map(Number) ?? [];
  if (part < 1 || part > count)
    refuse(`SKEIN_CI_PART is "${wanted}", but it must be a part and the number of parts, such as 2/6.`);
  return divide(all, count)[part - 1]!;
}

function chooseQueue(files: readonly TestFile[]): readonly Choice[] {
  const wanted = process.env.SKEIN_CI_SHARE;
  const count = packShares(files).length;
  const share = wanted ? Number(wanted) : shareOfCommit(headOf(root) ?? '0', count);
  if (!Number.isInteger(share) || share < 1 || share > count)
    refuse(`SKEIN_CI_SHARE is "${wanted}", but it must be "all" or a number from 1 to ${count}.`);
  const change = changeOf(root);
  const { selected, over_budget } = select(files, change);
  say(`${change.paths.length} paths have changed since ${change.base?.slice(0, 8) ?? 'no known commit'}.`);
  say(`The rotation begins with share ${share} of ${count} (SKEIN_CI_SHARE=${share}).`);
  sayFiles('Concerned by the change, but over the budget of the selection', over_budget);
  say('');
  return queueOf(files, selected, share);
}

function realMachine(spent_s: number, source: Source | undefined, outcomes: Map<string, Outcome>): Machine {
  const addResult = recorder(record_dir);
  const now = (): number => spent_s + process.uptime();
  const running = new Map<Choice, Promise<Choice>>();
  /** The CPU to which each running file binds its first host of User-Mode Linux. */
  const first_cpus = new Map<Choice, number>();
  async function run(choice: Choice): Promise<Choice> {
    const { path, seconds } = choice.file;
    const began = now();
    say(`${clock(began)}  Starting ${path} (${choice.part})`);
    const first_cpu = [...first_cpus.values()].includes(0) ? 1 : 0;
    if (choice.file.needs?.includes('uml')) first_cpus.set(choice, first_cpu);
    const outcome = await runFile(path, Math.max(600, 4 * seconds), {
      SKEIN_TEST_FIRST_CPU: String(first_cpu),
    });
    first_cpus.delete(choice);
    outcomes.set(path, outcome);
    if (outcome.failed > 0) say(outcome.output);
    const verdict = outcome.failed > 0 ? 'FAILED' : 'Passed';
    const taken_s = now() - began;
    const cpu = outcome.cpu_seconds === undefined ? '' : `, CPU time: ${Math.round(outcome.cpu_seconds)} s`;
    say(`${clock(now())}  ${verdict} ${path} in ${Math.round(taken_s)} s (planned: ${seconds} s${cpu})`);
    if (source !== undefined && sourceOf(root)?.tree === source.tree)
      addResult({
        source: source.tree,
        path,
        passed: outcome.failed === 0,
        ended: new Date().toISOString(),
        seconds: taken_s,
        cpu_seconds: outcome.cpu_seconds,
      });
    else say('        This result is not recorded, because the source has changed or is not a git checkout.');
    return choice;
  }
  return {
    now,
    install(needs) {
      say(`${clock(now())}  Installing what is missing for: ${needs.join(', ')}`);
      installNeeds(needs);
    },
    start: (choice) => void running.set(choice, run(choice)),
    async nextEnded() {
      const choice = await Promise.race(running.values());
      running.delete(choice);
      return choice;
    },
  };
}

function sayOutcomes(outcomes: ReadonlyMap<string, Outcome>): boolean {
  let passed = 0;
  let failed = 0;
  let skipped = 0;
  for (const [path, outcome] of outcomes) {
    passed += outcome.passed;
    failed += outcome.failed;
    skipped += outcome.skipped;
    if (outcome.failed === 0) continue;
    say(`\n${outcome.output.slice(-3_000)}\nTo repeat it: npm test -- ${testArguments(path).join(' ')}`);
  }
  say(`\n${passed} passed, ${failed} failed, ${skipped} skipped`);
  return failed === 0;
}

const { values, positionals } = parseArgs({
  options: {
    help: { type: 'boolean', default: false },
    'dry-run': { type: 'boolean', default: false },
    spent: { type: 'string' },
    status: { type: 'boolean', default: false },
    'update-plan': { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
if (values.help) {
  say('Usage: npm run test:plan -- [--dry-run] [--spent SECONDS] [--status] [--update-plan] [FILE…]');
  say('docs/internals/testing.md describes the options and the variables.');
  process.exit(0);
}
const files = testFiles(plan);
const source = sourceOf(root);

if (values.status) {
  if (source === undefined) refuse('This is not a git checkout, so no results are recorded for it.');
  const [wanted, record] = [fullRunOf(files), readRecord(record_dir)];
  say(statusLines(wanted, record, source).join('\n'));
  process.exit(remainingQueue(wanted, record, source).length === 0 ? 0 : 1);
}

if (values['update-plan']) {
  const path = join(root, 'test/plan.ts');
  const text = withMeasurements(readFileSync(path, 'utf8'), readRecord(record_dir));
  writeFileSync(path, text);
  const measured = text.match(/, cpu_seconds: \d/g)?.length ?? 0;
  say(`${measured} of the ${files.length} rows in test/plan.ts are now measured. The others are estimates.`);
  process.exit(0);
}

const named = positionals.map(
  (path) => files.find((file) => file.path === path) ?? refuse(`${path} has no row in test/plan.ts.`),
);
const full =
  named.length === 0 && (process.env.SKEIN_CI_SHARE === 'all' || Boolean(process.env.SKEIN_CI_PART));
const dry_run = values['dry-run'];
const spent_s = numberOf('--spent', values.spent ?? String(dry_run && !full ? usually_spent_s : 0));
const budget_s =
  60 * numberOf('SKEIN_CI_MINUTES', process.env.SKEIN_CI_MINUTES || (full ? 'Infinity' : '45'));
process.env.SKEIN_SWARM_S ??= '60';

const queue = full
  ? remainingQueue(fullRunOf(files), readRecord(record_dir), source)
  : named.length > 0
    ? namedQueue(named)
    : chooseQueue(files);
// Build first. The tests run the bundles, and the results of stale bundles must not count for this source.
if (!dry_run && queue.length > 0)
  execFileSync(process.execPath, ['scripts/build.mjs'], { cwd: root, stdio: 'inherit', timeout: 600_000 });
const outcomes = new Map<string, Outcome>();
const machine = dry_run
  ? imaginedMachine(spent_s, 1, ({ file, part }, at_s) =>
      say(
        `${clock(at_s)}  ${part.padEnd(13)} ${file.path} (${[`${file.seconds} s`, ...(file.needs ?? [])].join(', ')})`,
      ),
    )
  : realMachine(spent_s, source, outcomes);
const left_out = await runQueue(queue, machine, budget_s, full ? by_load : in_pairs);
say(
  `${clock(machine.now())}  ${queue.length - left_out.length} of ${full ? queue.length : files.length} files ${dry_run ? 'would run' : 'have run'}.`,
);
for (const [part, choices] of Map.groupBy(left_out, (choice) => choice.part))
  sayFiles(
    `Left out for lack of time (${part})`,
    choices.map(({ file }) => file),
  );
if (full && !dry_run && source !== undefined)
  say(`\n${statusLines([quick_suite, ...files], readRecord(record_dir), source).at(-1)}`);
if (!dry_run) process.exitCode = sayOutcomes(outcomes) ? 0 : 1;
