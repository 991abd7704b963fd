/**
 * Detects an overloaded event loop (docs/internals/fencing.md, "Rules for the leader"). The loop counts as
 * overloaded if a timer fires more than a second late three times in a row. A single long pause, as of a
 * frozen process or a suspended host, does not count, because the lease and the election timeout handle it.
 */
import type { ReplicaApi } from '../../../consensus/api.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';

export interface EventLoopWatchDeps {
  now_ms(): number;
  after(delay_ms: number, fn: () => void): () => void;
  /** Called for the third consecutive late timer, and for each further one. */
  stalled(lag_ms: number): void;
}

/** The interval between two checks. */
export const watch_every_ms = 500;
/** A timer counts as late if its delay exceeds this. */
export const most_lag_ms = 1_000;
export const lags_running = 3;

/** Starts watching the event loop, and returns a function that stops watching. */
export function watchEventLoop(deps: EventLoopWatchDeps): () => void {
  let lags = 0;
  let due_ms = deps.now_ms() + watch_every_ms;
  return startTask(deps, null, {
    every_ms: watch_every_ms,
    run() {
      const lag_ms = deps.now_ms() - due_ms;
      lags = lag_ms > most_lag_ms ? lags + 1 : 0;
      if (lags >= lags_running) deps.stalled(lag_ms);
      due_ms = deps.now_ms() + watch_every_ms;
    },
  }).stop;
}

/**
 * Watches the event loop while this node is the leader, and steps down if the loop is overloaded. Returns a
 * function that stops watching.
 */
export function stepDownWhenOverloaded(
  env: Pick<Env, 'now_ms' | 'after' | 'log'>,
  replica: Pick<ReplicaApi, 'status' | 'on' | 'stepDown'>,
): () => void {
  let unwatch: (() => void) | null = null;
  function stalled(lag_ms: number): void {
    if (replica.status().role !== 'leader') return;
    env.log('error', 'the event loop is overloaded: stepping down as leader', { lag_ms: Math.round(lag_ms) });
    replica.stepDown(`the event loop lags by ${Math.round(lag_ms)} ms`);
  }
  function follow(leads: boolean): void {
    if (leads) unwatch ??= watchEventLoop({ now_ms: env.now_ms, after: env.after, stalled });
    else {
      unwatch?.();
      unwatch = null;
    }
  }
  const off = replica.on('role', ({ role }) => follow(role === 'leader'));
  follow(replica.status().role === 'leader');
  return () => {
    off();
    follow(false);
  };
}
