/**
 * Mutation testing: runs each mutant (a deliberate bug from sim/mutants) against the simulator that must
 * detect ("kill") it.
 *
 *     node sim/run-mutants.ts
 *         Runs all mutants, with up to 200 seeds each.
 *     node sim/run-mutants.ts --mutant NAME --mutant NAME
 *         Runs the named mutants.
 *     node sim/run-mutants.ts --simulator raft
 *         Runs the mutants of one simulator.
 *     node sim/run-mutants.ts --base 7 --seeds 50 --budget 60
 *         Sets the base seed, and the most seeds and seconds per mutant.
 *         `--from` skips that many of the first seeds.
 *     node sim/run-mutants.ts --no-control
 *         Does not run the real code on the seeds that have killed a mutant.
 *
 * Each mutant runs in its own child process, one at a time. The child patches the modules as it loads them,
 * so no file changes. A kill counts only if the real code passes the same seed. Otherwise the mutant
 * continues with the next seed. At the end, the real code must pass every seed that was used up to a kill.
 *
 * The exit status is 1 if a mutant survives unexpectedly, if the real code fails, or if a patch does not
 * apply.
 */
import { spawn } from 'node:child_process';
import { registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { formatSeed, nthSeed, parseSeed } from './kit/seed.ts';
import { filesOf, type Mutant, PatchError, patched, type SimulatorName } from './mutants/mutant.ts';
import { oracleOf } from './mutants/oracle-names.ts';
import { simulators } from './mutants/simulators.ts';
import { mutants } from './mutants/table.ts';

const { values } = parseArgs({
  options: {
    mutant: { type: 'string', multiple: true },
    simulator: { type: 'string', multiple: true },
    base: { type: 'string' },
    /** The zero-based number of the first seed to run. */
    from: { type: 'string', default: '0' },
    seeds: { type: 'string', default: '200' },
    budget: { type: 'string', default: '300' },
    hang: { type: 'string', default: '120' },
    'no-control': { type: 'boolean', default: false },
    /** Set for a child process: the name of its mutant, or `real` for the unmodified code. */
    child: { type: 'string' },
  },
});

/** The result that a child process prints when it ends. */
interface Verdict {
  /**
   * The number of seeds up to and including the last one that ran, counted from the base even if `--from` has
   * skipped some.
   */
  readonly seeds: number;
  /** The violation, or null if every seed has passed. */
  readonly breach: string | null;
  readonly seed: number;
}

interface Outcome extends Verdict {
  readonly oracle: string;
  readonly wall_s: number;
}

const root = new URL('../', import.meta.url);
const verdict_mark = 'verdict ';

/**
 * Installs a module hook that patches the mutant's files as they are loaded. Returns a live set of the files
 * that have not been loaded yet.
 */
function install(mutant: Mutant): ReadonlySet<string> {
  const left = new Set(filesOf(mutant));
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      const file = url.startsWith(root.href) ? url.slice(root.href.length) : '';
      if (!left.has(file)) return loaded;
      left.delete(file);
      const source =
        typeof loaded.source === 'string'
          ? loaded.source
          : new TextDecoder().decode(loaded.source as Uint8Array);
      return { ...loaded, source: patched(file, source, mutant.edits) };
    },
  });
  return left;
}

async function child(
  name: string,
  simulator: SimulatorName,
  base: number,
  from: number,
  seeds: number,
  budget_ms: number,
): Promise<void> {
  const mutant = name === 'real' ? null : find(name);
  const unloaded = mutant === null ? new Set<string>() : install(mutant);
  const say = (verdict: Verdict) =>
    process.stdout.write(`\n${verdict_mark}${JSON.stringify(verdict)}\n`, () => process.exit(0));
  const run = await simulators[simulator](setImmediate);
  if (unloaded.size > 0) throw new PatchError(`${simulator} never loads ${[...unloaded].join(', ')}`);
  const begun_ms = performance.now();
  let nth = from;
  const seed = () => nthSeed(base, nth);
  const broken = (error: unknown) =>
    say({ seeds: nth + 1, breach: error instanceof Error ? error.message : String(error), seed: seed() });
  process.on('unhandledRejection', broken);
  process.on('uncaughtException', broken);
  for (; nth < seeds && performance.now() - begun_ms < budget_ms; nth += 1) {
    // Print a dot for each seed, because the parent treats a long time without output as a hang.
    process.stdout.write('.');
    try {
      await run(seed(), nth);
    } catch (error) {
      broken(error);
      return;
    }
  }
  say({ seeds: nth, breach: null, seed: base });
}

function find(name: string): Mutant {
  const mutant = mutants.find((one) => one.name === name);
  if (mutant === undefined)
    throw new RangeError(`--mutant ${name}: expected one of ${mutants.map((one) => one.name).join(', ')}`);
  return mutant;
}

/**
 * Runs a child process and returns its result.
 * @throws Error if the child could not run the simulator.
 */
function judge(
  name: string,
  simulator: SimulatorName,
  base: number,
  from: number,
  seeds: number,
): Promise<Outcome> {
  const begun_ms = performance.now();
  const hang_ms = 1000 * number('hang');
  const args = [fileURLToPath(import.meta.url), '--child', name, '--simulator', simulator];
  args.push(
    '--base',
    String(base),
    '--from',
    String(from),
    '--seeds',
    String(seeds),
    '--budget',
    values.budget,
  );
  const proc = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  return new Promise((resolve, reject) => {
    let out = '';
    let errors = '';
    let begun = from;
    let hung = false;
    const give_up = () => {
      hung = true;
      proc.kill('SIGKILL');
    };
    let hang_timer = setTimeout(give_up, hang_ms);
    proc.stdout.setEncoding('utf8').on('data', (text: string) => {
      clearTimeout(hang_timer);
      hang_timer = setTimeout(give_up, hang_ms);
      begun += text.split('.').length - 1;
      out = (out + text).slice(-200_000);
    });
    proc.stderr.setEncoding('utf8').on('data', (text: string) => {
      errors = (errors + text).slice(-4000);
    });
    proc.on('error', reject);
    proc.on('close', () => {
      clearTimeout(hang_timer);
      const wall_s = (performance.now() - begun_ms) / 1000;
      const line = out.split('\n').findLast((one) => one.startsWith(verdict_mark));
      if (line !== undefined) {
        const verdict = JSON.parse(line.slice(verdict_mark.length)) as Verdict;
        resolve({ ...verdict, oracle: verdict.breach === null ? '' : oracleOf(verdict.breach), wall_s });
      } else if (hung && begun > from) {
        const seed = nthSeed(base, begun - 1);
        resolve({
          seeds: begun,
          breach: `a seed took more than ${hang_ms} ms`,
          oracle: 'hang',
          seed,
          wall_s,
        });
      } else {
        reject(new Error(`${name} in ${simulator} ended without a verdict:\n${errors}`));
      }
    });
  });
}

function number(name: 'seeds' | 'budget' | 'hang'): number {
  const value = Number(values[name]);
  if (!(value > 0)) throw new RangeError(`--${name} ${values[name]}: expected a number above 0`);
  return value;
}

function row(cells: readonly string[]): string {
  const widths = [46, 9, 40, 6, 9];
  return cells
    .map((cell, i) => (i === 3 || i === 4 ? cell.padStart(widths[i]!) : cell.padEnd(widths[i] ?? 0)))
    .join(' ');
}

/** Runs a mutant until it is killed. The scenario that it names is played first. */
async function hunt(mutant: Mutant, base: number): Promise<Outcome> {
  const inOrder = () => huntAmong(mutant, base, Number(values.from), number('seeds'));
  if (mutant.simulator !== 'scenarios') return await inOrder();
  // This import is dynamic, because a child must not load the agent's code before its mutant is installed.
  const scenarios = (await import('./run-scenarios.ts')).scenarioNames();
  const nth = scenarios.indexOf(mutant.scenario ?? '');
  const again = nth < 0 ? null : await huntAmong(mutant, base, nth, nth + 1);
  const outcome = again === null || again.breach === null ? await inOrder() : again;
  return { ...outcome, oracle: `${outcome.oracle}: ${scenarios[outcome.seeds - 1]}` };
}

/** Runs a mutant until it is killed by a seed that the real code passes. */
async function huntAmong(
  { name, simulator }: Mutant,
  base: number,
  first: number,
  seeds: number,
): Promise<Outcome> {
  for (let from = first; ;) {
    const outcome = await judge(name, simulator, base, from, seeds);
    if (outcome.breach === null || values['no-control']) return outcome;
    const real = await realOn(simulator, base, outcome.seeds - 1);
    if (real.breach === null) return outcome;
    console.log(
      `    ${formatSeed(outcome.seed)} proves nothing, the real code: ${real.breach.split('\n')[0]}`,
    );
    from = outcome.seeds;
  }
}

const real_outcomes = new Map<string, Promise<Outcome>>();

/** Runs the real code on one seed. The result is cached. */
function realOn(simulator: SimulatorName, base: number, nth: number): Promise<Outcome> {
  const key = `${simulator} ${nth}`;
  const known = real_outcomes.get(key) ?? judge('real', simulator, base, nth, nth + 1);
  real_outcomes.set(key, known);
  return known;
}

/** Runs the real code on all seeds that were used up to a kill. Returns true if it passes them all. */
async function control(used: ReadonlyMap<SimulatorName, number>, base: number): Promise<boolean> {
  let passed = true;
  for (const [simulator, seeds] of used) {
    const outcome = await judge('real', simulator, base, 0, seeds);
    passed &&= outcome.breach === null && outcome.seeds === seeds;
    console.log(
      row([
        'the real code',
        simulator,
        outcome.breach === null ? '-' : outcome.oracle,
        String(outcome.seeds),
        `${outcome.wall_s.toFixed(1)} s`,
      ]),
    );
    if (outcome.breach !== null)
      console.log(`    ${formatSeed(outcome.seed)}: ${outcome.breach.slice(0, 2000)}`);
  }
  return passed;
}

async function all(): Promise<boolean> {
  const base = values.base === undefined ? Date.now() >>> 0 : parseSeed(values.base);
  const chosen = mutants.filter(
    ({ name, simulator }) =>
      (values.mutant === undefined || values.mutant.includes(name)) &&
      (values.simulator === undefined || values.simulator.includes(simulator)),
  );
  for (const name of values.mutant ?? []) find(name);
  console.log(
    `base ${formatSeed(base)}, ${chosen.length} mutants, at most ${values.seeds} seeds and ${values.budget} s each`,
  );
  console.log(row(['mutant', 'simulator', 'killed by', 'seeds', 'wall']));
  const seeds_to_kill: number[] = [];
  let kills = 0;
  const survivors: Mutant[] = [];
  const errors: string[] = [];
  const used = new Map<SimulatorName, number>();
  for (const mutant of chosen) {
    const { name, simulator } = mutant;
    const outcome = await hunt(mutant, base).catch((error: Error) => {
      errors.push(error.message);
      return null;
    });
    if (outcome === null) {
      console.log(row([name, simulator, 'ERROR', '', '']));
      continue;
    }
    const killed = outcome.breach !== null;
    const by = killed ? outcome.oracle : mutant.survives === undefined ? 'SURVIVED' : 'survived, as argued';
    console.log(row([name, simulator, by, String(outcome.seeds), `${outcome.wall_s.toFixed(1)} s`]));
    if (!killed) {
      if (mutant.survives === undefined) survivors.push(mutant);
      continue;
    }
    if (simulator !== 'scenarios') seeds_to_kill.push(outcome.seeds);
    kills += 1;
    used.set(simulator, Math.max(used.get(simulator) ?? 0, outcome.seeds));
    console.log(`    ${formatSeed(outcome.seed)}: ${outcome.breach?.split('\n')[0]?.slice(0, 120)}`);
  }
  const passed = values['no-control'] || (await control(used, base));
  seeds_to_kill.sort((a, b) => a - b);
  const median = seeds_to_kill[Math.floor(seeds_to_kill.length / 2)] ?? 0;
  console.log(
    `\n${kills} of ${chosen.length} killed; scenarios aside, in ${median} seeds at the median, ${seeds_to_kill.at(-1) ?? 0} at most`,
  );
  for (const { name, danger } of survivors) console.log(`SURVIVED ${name}: ${danger}`);
  for (const { name, survives } of chosen)
    if (survives !== undefined) console.log(`may survive ${name}: ${survives}`);
  for (const error of errors) console.log(`ERROR ${error}`);
  if (!passed) console.log('THE REAL CODE FAILS on a seed above, or was not through in time');
  return survivors.length === 0 && errors.length === 0 && passed;
}

if (values.child === undefined) {
  process.exitCode = (await all()) ? 0 : 1;
} else {
  const [simulator] = values.simulator ?? [];
  await child(
    values.child,
    simulator as SimulatorName,
    parseSeed(values.base ?? '0'),
    Number(values.from),
    number('seeds'),
    1000 * number('budget'),
  );
}
