/**
 * Declares the table of lifetimes, which counts how long each record with an expiry time has existed
 * (docs/reference/clocks.md).
 */

import { table } from '../store/declare-table.ts';

export const lifetimes_level = 5;

export const lifetime_tables = {
  /** This table needs no limit, because the tokens, sessions and tags that it describes are limited. */
  lifetimes: table<Lifetime>({ level: lifetimes_level, disposable: true }),
};

export type LifetimeKind = 'api-token' | 'join-token' | 'session' | 'tag' | 'disarm';

/** The elapsed time of one record that expires. It is stored under `key`. */
export interface Lifetime {
  /** The key has the form `KIND/ID`. */
  readonly key: string;
  /**
   * The Raft log index at which the lifetime began. It orders lifetimes, and distinguishes this one from an
   * earlier one with the same key.
   */
  readonly index: number;
  /** The wall clock time at which the lifetime began. */
  readonly began: number;
  readonly lasts_s: number;
  /**
   * A lower bound of the time that has passed since the lifetime began. It is measured with the hosts'
   * monotonic clocks (time since boot), never with the wall clock.
   */
  readonly passed_s: number;
}
