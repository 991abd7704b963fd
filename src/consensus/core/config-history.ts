/**
 * The configurations in the log, newest last. A configuration takes effect when it is appended (thesis,
 * section 4.1), so the earlier ones are kept until the newer one is committed: a truncation of the log rolls
 * back to them.
 */

import { InvariantError, invariant } from '../invariant.ts';
import type { Configuration, Entry } from '../types.ts';
import { decodeConfiguration } from './configuration.ts';

interface Known {
  readonly index: number;
  readonly configuration: Configuration;
}

export class ConfigHistory {
  #known: Known[];

  /**
   * @param entries The log's entries. Those at or below `base.index` are skipped, because `base` already
   * reflects them.
   */
  constructor(base: Known, entries: readonly Entry[]) {
    this.#known = [base];
    this.appended(entries.filter((entry) => entry.index > base.index));
  }

  /** The configuration in effect, which is the newest one, committed or not. */
  get current(): Configuration {
    return this.#newest().configuration;
  }

  /** The index of the entry or snapshot that the current configuration came from. */
  get current_index(): number {
    return this.#newest().index;
  }

  /** Returns the configuration that was in effect at the index `commit`. */
  committed(commit: number): Configuration {
    return (this.#known.findLast((known) => known.index <= commit) ?? this.#known[0]!).configuration;
  }

  /**
   * Records the configurations in `entries`, and drops those that they overwrite. Returns whether the current
   * one changed.
   */
  appended(entries: readonly Entry[]): boolean {
    const first = entries[0];
    if (first === undefined) return false;
    const before = this.#newest();
    while (this.#known.length > 1 && this.#newest().index >= first.index) this.#known.pop();
    invariant(this.#newest().index < first.index, () => {
      return `entry ${first.index} replaces the committed configuration of ${this.#newest().index}`;
    });
    for (const entry of entries) {
      if (entry.kind === 'config') {
        this.#known.push({ index: entry.index, configuration: decoded(entry) });
      }
    }
    return this.#newest() !== before;
  }

  /** Drops the configurations before the last committed one, because no truncation can roll back to them. */
  forget(commit: number): void {
    const final = this.#known.findLastIndex((known) => known.index <= commit);
    if (final > 0) this.#known.splice(0, final);
  }

  #newest(): Known {
    return this.#known.at(-1)!;
  }
}

function decoded(entry: Entry): Configuration {
  try {
    return decodeConfiguration(entry.data);
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new InvariantError(`config entry ${entry.index} of term ${entry.term} cannot be read: ${why}`);
  }
}
