/**
 * Work that repeats in the background (docs/architecture.md, "Add a background task"). Two runs of a task
 * never overlap, and none begins after it was stopped.
 */
import type { Env, LogLevel } from './env.ts';

/** Milliseconds until the next run, or null to wait until the task is woken. */
export type Pause = number | null;

// biome-ignore lint/suspicious/noConfusingVoidType: most runs return nothing
type Next = Pause | void;

export interface TaskSpec {
  /** The pause after a run. A function returns null while there is nothing to do. */
  readonly every_ms?: number | (() => Pause);
  /** The pause before the first run, if it differs from `every_ms`. */
  readonly first_ms?: Pause;
  /** The pause after a failed run, if it differs from `every_ms`. */
  readonly retry_ms?: number | (() => number);
  /**
   * How to log a failure, or a function that handles it. Without this, an error becomes an uncaught
   * exception.
   */
  readonly on_failure?: readonly [level: LogLevel, message: string] | ((error: Error) => void);
  /**
   * If set, the task's failures raise no health problem. The text says why: they are expected, or are
   * reported elsewhere.
   */
  readonly no_problem?: string;
  /** Does the work once, and may return the next pause. The signal is aborted when the task stops. */
  run(signal: AbortSignal): Next | Promise<Next>;
}

export interface Task {
  readonly signal: AbortSignal;
  /** Whether the task is neither running nor scheduled to run. */
  isIdle(): boolean;
  /** The number of failed runs since the last success. */
  failures(): number;
  /** Runs the task now, or after the delay at the latest. If it is running then, one more run follows. */
  wake(delay_ms?: number): void;
  /** Starts the pause of `every_ms` again, unless the task is running. */
  reschedule(): void;
  /** Like {@link reschedule}, but only if the task is idle. */
  resume(): void;
  /** Logs the error and counts the current run as failed, for a run that goes on with its other work. */
  fail(error: unknown, fields?: Record<string, unknown>): void;
  /** Stops the task, without waiting for a run that is under way. */
  stop(): void;
}

export type TaskEnv = Pick<Env, 'after'> & Partial<Pick<Env, 'log' | 'tasks'>>;

/** A failure that repeats is logged again after this many runs. */
const runs_per_log = 100;

/**
 * Whether the error must end the agent. It compares the error's name and not its class, so that a program
 * with a task need not load Raft and the feature levels.
 */
export const endsAgent = (error: unknown): boolean =>
  error instanceof Error && (error.name === 'InvariantError' || error.name === 'UnknownLevel');

const pauseOf = (pause: TaskSpec['every_ms']): Pause =>
  typeof pause === 'function' ? pause() : (pause ?? null);

/**
 * Starts a background task.
 *
 * @param name A constant that labels the task's metrics, or null for a task without metrics.
 */
export function startTask(env: TaskEnv, name: string | null, spec: TaskSpec): Task {
  const stopped = new AbortController();
  const { signal } = stopped;
  /**
   * The functions that cancel the pending timers, by their delay. The first timer that fires cancels the
   * others.
   */
  const timers = new Map<number, () => void>();
  const logged = new Set<string>();
  let is_running = false;
  let is_woken = false;
  let failures = 0;
  let failure: Error | null = null;

  function cancelTimers(): void {
    for (const cancel of timers.values()) cancel();
    timers.clear();
  }

  function runIn(delay_ms: Pause): void {
    if (delay_ms !== null && !signal.aborted && !timers.has(delay_ms))
      timers.set(delay_ms, env.after(delay_ms, run));
  }

  function run(): void {
    if (signal.aborted) return;
    cancelTimers();
    is_woken = is_running;
    if (is_running) return;
    is_running = true;
    let result: Next | Promise<Next>;
    try {
      result = spec.run(signal);
    } catch (error) {
      result = fail(error);
    }
    if (result instanceof Promise) void result.then(finish, (error: unknown) => finish(fail(error)));
    else finish(result);
  }

  function fail(cause: unknown, fields?: Record<string, unknown>): undefined {
    const { on_failure } = spec;
    if (on_failure === undefined || endsAgent(cause)) throw cause;
    if (signal.aborted) return;
    if (failure === null) failures += 1;
    failure = cause instanceof Error ? cause : new Error(String(cause));
    if (typeof on_failure === 'function') return void on_failure(failure);
    const details = { ...fields, error: failure.message };
    const text = JSON.stringify(details);
    if (!logged.has(text)) env.log?.(...on_failure, details);
    logged.add(text);
  }

  function finish(chosen: Next): void {
    const error = failure;
    [is_running, failure] = [false, null];
    if (signal.aborted) return;
    if (error === null) failures = 0;
    if (failures % runs_per_log === 0) logged.clear();
    const usual = (error && spec.retry_ms) ?? spec.every_ms;
    const pause = typeof chosen === 'number' || chosen === null ? chosen : pauseOf(usual);
    // The task has nothing left to do, so no later run would clear the failure.
    if (pause === null && usual !== undefined) failures = 0;
    if (name !== null) env.tasks?.ran(task, name, error, spec.no_problem === undefined);
    if (is_woken) run();
    else runIn(pause);
  }

  const task: Task = {
    signal,
    isIdle: () => !is_running && timers.size === 0 && !signal.aborted,
    failures: () => failures,
    wake: (delay_ms) => (delay_ms === undefined ? run() : runIn(delay_ms)),
    reschedule() {
      if (is_running || signal.aborted) return;
      cancelTimers();
      const pause = pauseOf(spec.every_ms);
      if (pause === null) failures = 0;
      runIn(pause);
    },
    resume() {
      if (task.isIdle()) task.reschedule();
    },
    fail,
    stop() {
      stopped.abort();
      cancelTimers();
      env.tasks?.stopped(task);
    },
  };
  runIn(spec.first_ms === undefined ? pauseOf(spec.every_ms) : spec.first_ms);
  return task;
}
