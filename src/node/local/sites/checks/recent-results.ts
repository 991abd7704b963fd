/**
 * Caches the results of slow checks across calls. A host may have more standby instances (stopped copies of
 * another cluster's instances) than it can check during one call.
 */

import type { Env } from '../../../../runtime/env.ts';
import { within } from '../../../../runtime/within.ts';

interface Result<T> {
  readonly began_ms: number;
  readonly value: T | Error;
}

export type Tasks<T> = ReadonlyMap<string, () => Promise<T>>;

const forget_after_ms = 900_000;
/** The limit on concurrent tasks. It is needed because a task that hangs is never canceled. */
const max_running = 16;

export class RecentResults<T> {
  readonly #env: Pick<Env, 'after' | 'now_ms'>;
  readonly #results = new Map<string, Result<T>>();
  readonly #running = new Map<string, Promise<void>>();

  constructor(env: Pick<Env, 'after' | 'now_ms'>) {
    this.#env = env;
  }

  has(key: string): boolean {
    return this.#results.has(key);
  }

  get(key: string): T | Error | undefined {
    return this.#results.get(key)?.value;
  }

  /** Returns when the task that produced the current result began. */
  timeOf(key: string): number {
    return this.#results.get(key)?.began_ms ?? Number.MIN_SAFE_INTEGER;
  }

  /**
   * Repeats the tasks that have failed or have not run since `since_ms`, oldest first, for at most
   * `budget_ms`.
   */
  async refresh(tasks: Tasks<T>, since_ms: number, budget_ms: number): Promise<void> {
    const { after, now_ms } = this.#env;
    const deadline_ms = now_ms() + budget_ms;
    for (const [key, { began_ms }] of this.#results)
      if (now_ms() - began_ms > forget_after_ms) this.#results.delete(key);
    // Tasks that are still running come last, so that a hanging task does not use up the time of the others
    // in every call.
    const turnOf = (key: string): number => (this.#running.has(key) ? deadline_ms : this.timeOf(key));
    for (const [key, task] of [...tasks].sort(([a], [b]) => turnOf(a) - turnOf(b))) {
      let has_failed = this.get(key) instanceof Error;
      // Loop, because a run that was already in progress may have begun before `since_ms`.
      while (has_failed || this.timeOf(key) < since_ms) {
        const left_ms = deadline_ms - now_ms();
        if (left_ms <= 0 || this.#running.size >= max_running) return;
        const run = this.#running.get(key) ?? this.#start(key, task);
        await within(after, run, left_ms, key).catch(() => undefined);
        has_failed = false;
      }
    }
  }

  #start(key: string, task: () => Promise<T>): Promise<void> {
    const began_ms = this.#env.now_ms();
    const end = (value: T | Error): void => {
      this.#running.delete(key);
      this.#results.set(key, { began_ms, value });
    };
    const run = task().then(end, end);
    this.#running.set(key, run);
    return run;
  }
}
