/**
 * Runs many seeds of the cluster simulator in child processes, until the time budget is used up, a rule is
 * violated, or a signal stops it. The progress is saved after each seed, and seeds that are interrupted are
 * left for the next run. A summary is printed however the run ends.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { mark_names } from './cluster/mark-names.ts';
import { formatSeed } from './kit/seed.ts';
import type { SwarmAnswer, SwarmOrder } from './run-swarm-child.ts';
import { shrinkSeed } from './run-swarm-shrink.ts';
import { checkoutCommit, readState, writeState } from './run-swarm-state.ts';
import {
  emptyState,
  type Given,
  give,
  type SwarmSettings,
  type SwarmState,
  seedBroke,
  seedDone,
} from './swarm/state.ts';
import { swarmSummary } from './swarm/summary.ts';

export interface SwarmRun {
  /** The base seed of a new run. A resumed run keeps its own base and settings. */
  readonly base: number;
  readonly settings: SwarmSettings;
  readonly say: (line: string) => void;
  readonly json: boolean;
  /**
   * The real time allowed for shrinking the first seed that violates a rule, that is, reducing its run to a
   * small scenario. 0 disables shrinking.
   */
  readonly shrink_s: number;
  readonly budget_s: number;
  /** The path of the state file, or null if there is none. */
  readonly resume: string | null;
  readonly jobs: number;
  /** Whether to continue after a violation. The exit status is still 1. */
  readonly keep_going: boolean;
}

const child_path = fileURLToPath(new URL('./run-swarm-child.ts', import.meta.url));
/**
 * Most objects of a run become garbage at once, so a large initial heap saves much collection time. Stack
 * traces are off because refusals create thousands of errors. A replay with `run-cluster.ts` has them.
 */
const child_options = [
  '--max-semi-space-size=64',
  '--min-semi-space-size=64',
  '--initial-old-space-size=768',
  '--stack-trace-limit=0',
];

/**
 * Children are replaced after this many seeds, because each simulated hour leaks about 35 MB. The calls of a
 * killed agent never end, and Node keeps an `AbortSignal.any` that has a listener, and with it the whole
 * simulated cluster.
 */
const seeds_per_child = 20;

/** Resolves to the exit status: 0 when all rules held. */
export function runSwarm(run: SwarmRun): Promise<number> {
  const known = run.resume === null ? null : readState(run.resume);
  let state: SwarmState = known ?? emptyState(run.base, run.settings);
  const wall_before_s = state.wall_s;
  const breaches_before = state.breaches.length;
  const began_ms = performance.now();
  const passed_s = () => (performance.now() - began_ms) / 1000;
  const running = new Map<ChildProcess, Given>();
  const children = new Set<ChildProcess>();
  let stopping = false;

  run.say(
    `base ${formatSeed(state.base)}, commit ${checkoutCommit()}, ${run.jobs} of ${availableParallelism()} processors, ${state.settings.minutes / 60} simulated hours a seed${known === null ? '' : `; resumed after ${known.seeds} seeds`}`,
  );

  return new Promise((resolve) => {
    const keep = () => {
      state = { ...state, wall_s: wall_before_s + passed_s() };
      if (run.resume !== null) writeState(run.resume, state);
    };
    const end = () => {
      process.removeListener('SIGINT', stop);
      process.removeListener('SIGTERM', stop);
      keep();
      if (run.json) console.log(JSON.stringify(state, null, 2));
      for (const line of swarmSummary(state, mark_names)) run.say(line);
      const breach = state.breaches[breaches_before];
      if (breach === undefined) resolve(0);
      else resolve(shrinkSeed(breach.seed, state.settings, stopping ? 0 : run.shrink_s).then(() => 1));
    };
    const stop = () => {
      if (stopping) return;
      stopping = true;
      run.say(`stopped; ${running.size} seeds under way are left for the next run`);
      for (const child of children) child.kill('SIGKILL');
    };
    const next = (child: ChildProcess) => {
      running.delete(child);
      const broken = state.breaches.length > breaches_before && !run.keep_going;
      if (stopping || broken || passed_s() >= run.budget_s) {
        child.disconnect();
        return;
      }
      const found = give(state, new Set([...running.values()].map(({ nth }) => nth)));
      state = found.state;
      running.set(child, found.given);
      child.send({ given: found.given, settings: state.settings } satisfies SwarmOrder);
    };
    const take = (answer: SwarmAnswer, commit: string) => {
      if ('done' in answer) {
        state = seedDone(state, answer.nth, commit, answer.done);
        run.say(answer.line);
      } else {
        state = seedBroke(state, answer.nth, commit, answer.breach);
        run.say(answer.breach);
      }
      keep();
    };
    const start = () => {
      const commit = checkoutCommit();
      let seeds = 0;
      const child = fork(child_path, [], {
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
        execArgv: [...process.execArgv, ...child_options],
      });
      children.add(child);
      child.on('message', (answer: SwarmAnswer) => {
        if (stopping) return;
        take(answer, commit);
        if (++seeds < seeds_per_child) return next(child);
        running.delete(child);
        start();
        child.disconnect();
      });
      child.on('exit', (code, signal) => {
        children.delete(child);
        const lost = running.get(child);
        running.delete(child);
        if (lost !== undefined && !stopping) {
          const text = `seed ${formatSeed(lost.seed)}: its process ended with ${signal ?? code}`;
          take({ nth: lost.nth, breach: text }, commit);
          if (run.keep_going) start();
        }
        if (children.size === 0) end();
      });
      next(child);
    };
    process.on('SIGINT', stop);
    process.on('SIGTERM', stop);
    for (let i = 0; i < run.jobs; i += 1) start();
  });
}
