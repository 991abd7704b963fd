/**
 * Spreads the work of describing jobs over turns of the event loop. One entry can end thousands of opcodes,
 * and every node would otherwise describe them all before it renews its lease.
 */

import type { Env } from '../../../runtime/env.ts';

const ops_per_turn = 200;
/** Beyond this, the oldest job is described at once, so that the queue does not keep archived jobs alive. */
const max_waiting_ops = 100_000;

export class EndedJobs {
  readonly #env: Pick<Env, 'after'>;
  readonly #waiting: { readonly ops: number; describe(): void }[] = [];
  #waiting_ops = 0;
  /** The opcodes that were described since the last pause. */
  #spent_ops = 0;
  #cancelTurn: (() => void) | null = null;
  #emptied: PromiseWithResolvers<void> | null = null;

  constructor(env: Pick<Env, 'after'>) {
    this.#env = env;
  }

  /** Resolves when no job is waiting. */
  get settled(): Promise<void> {
    if (this.#waiting.length > 0) this.#emptied ??= Promise.withResolvers();
    return this.#emptied?.promise ?? Promise.resolve();
  }

  /** Calls `describe`, which must not throw, now or soon. The calls keep their order. */
  add(ops: number, describe: () => void): void {
    this.#waiting.push({ ops, describe });
    this.#waiting_ops += ops;
    this.#work(ops_per_turn);
  }

  finish(): void {
    this.#work(Number.POSITIVE_INFINITY);
    this.#cancelTurn?.();
  }

  #work(most_ops: number): void {
    while (this.#waiting.length > 0 && (this.#spent_ops < most_ops || this.#waiting_ops > max_waiting_ops)) {
      const { ops, describe } = this.#waiting.shift()!;
      this.#waiting_ops -= ops;
      this.#spent_ops += ops;
      describe();
    }
    if (this.#waiting.length === 0) {
      this.#emptied?.resolve();
      this.#emptied = null;
      return;
    }
    this.#cancelTurn ??= this.#env.after(0, () => {
      [this.#cancelTurn, this.#spent_ops] = [null, 0];
      this.#work(ops_per_turn);
    });
  }
}
