/** The bounds on the work of one query. docs/reference/limits.md lists them for users. */
import { QueryError } from './types.ts';

export const query_limits = {
  pattern_chars: 1_000,
  /**
   * The total size of all regular expressions and globs, as `pattern.ts` estimates it. Compiling them cannot
   * be interrupted.
   */
  pattern_size: 10_000,
  /**
   * The limit for one match, on the length of the text times the size of the expression. A match cannot be
   * interrupted.
   */
  match_steps: 1_000_000,
  /** The number of comparisons, or equivalent work, for selecting the rows. */
  comparisons: 100_000_000,
} as const;

/**
 * The number of comparisons between two chances to let other requests run. They take much less than one time
 * slice of the request scheduler.
 */
const comparisons_per_step = 1_024;

/** Counts what one query has used. */
export class QueryBudget {
  #pattern_size = 0;
  #comparisons = 0;
  #next_pause = comparisons_per_step;

  /**
   * Counts the estimated size of a regular expression or glob.
   * @throws QueryError if the total exceeds the limit.
   */
  addPattern(size: number): void {
    this.#pattern_size += size;
    if (this.#pattern_size > query_limits.pattern_size)
      throw new QueryError(
        'the regular expressions and globs of the query are too large: use fewer of them, or smaller counts in {}',
      );
  }

  /**
   * Counts comparisons.
   * @throws QueryError if the total exceeds the limit.
   */
  spend(comparisons: number): void {
    this.#comparisons += comparisons;
    if (this.#comparisons > query_limits.comparisons)
      throw new QueryError(
        `the query needs more than ${query_limits.comparisons} comparisons: use a shorter filter, or fewer patterns`,
      );
  }

  /** Whether enough work has been done since the last pause that the caller should yield. */
  takePause(): boolean {
    if (this.#comparisons < this.#next_pause) return false;
    this.#next_pause = this.#comparisons + comparisons_per_step;
    return true;
  }
}
