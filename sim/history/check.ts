/**
 * Checks whether a history of register operations is linearizable: whether one order of all operations agrees
 * with each client's results and with the order in real time. Each key is checked separately, since a history
 * is linearizable if that of each object is (Herlihy and Wing, "Linearizability: a correctness condition for
 * concurrent objects", 1990, section 3.3).
 *
 * The checks are pure and deterministic. `checkHistory` is exact. The streaming `HistoryChecker` never
 * accepts a bad history, but may reject a good one: among many operations of unknown outcome, it may assume
 * that one has happened too early for a read that is added later. In that case, run `checkHistory` on the
 * whole history.
 */
import type { CheckResult, Operation } from './operation.ts';
import { RegisterSearch } from './register-search.ts';

export type { CheckResult, Operation } from './operation.ts';

/**
 * Checks a complete history.
 * @param initial The initial value of every key. The default is null (empty).
 * @throws RangeError for an operation that returns before it is called.
 */
export function checkHistory(history: readonly Operation[], initial?: unknown): CheckResult {
  const checker = new HistoryChecker(initial);
  for (const op of history) checker.add(op);
  return checker.finish();
}

/**
 * Checks a history while it is still being recorded, and discards the part that is already decided.
 * Operations may be added in any order, but none may have been called before the time of the last `advance`.
 */
export class HistoryChecker {
  readonly #initial: unknown;
  readonly #registers = new Map<string, RegisterSearch>();
  #known_to = Number.NEGATIVE_INFINITY;

  constructor(initial?: unknown) {
    this.#initial = initial;
  }

  /**
   * @throws RangeError for an operation called before the time given to `advance`, or that returns before its
   * call.
   */
  add(op: Operation): void {
    if (!(op.call >= this.#known_to)) {
      throw new RangeError(
        `an operation called at ${op.call} comes after all before ${this.#known_to} was known`,
      );
    }
    let register = this.#registers.get(op.key);
    if (register === undefined) {
      register = new RegisterSearch(this.#initial);
      this.#registers.set(op.key, register);
    }
    register.add(op);
  }

  /**
   * Declares that all operations called before `time` have been added. Returns the result so far, and a
   * failure is final.
   *
   * Call this only every few tens of thousands of operations, because knowing later operations keeps the
   * search small.
   */
  advance(time: number): CheckResult {
    if (time > this.#known_to) this.#known_to = time;
    for (const register of this.#registers.values()) register.advance(time);
    return this.#result();
  }

  /** Declares that all operations have been added, and returns the final result. */
  finish(): CheckResult {
    return this.advance(Number.POSITIVE_INFINITY);
  }

  #result(): CheckResult {
    for (const [key, { failure }] of this.#registers) {
      if (failure !== null) return { ok: false, key, reason: failure };
    }
    return { ok: true };
  }
}
