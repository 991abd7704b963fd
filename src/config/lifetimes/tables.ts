/** How long each record with an expiry time has existed (docs/reference/clocks.md). */

import { table } from '../store/declare-table.ts';

export const lifetimes_level = 5;

export const lifetime_tables = {
  /** The limits on tokens, sessions and tags also bound this table. */
  lifetimes: table<Lifetime>({ level: lifetimes_level, disposable: true }),
};

export type LifetimeKind = 'api-token' | 'join-token' | 'session' | 'tag' | 'disarm';

/** It is stored under its key. */
export interface Lifetime {
  /** `KIND/ID`. */
  readonly key: string;
  /**
   * The Raft index at which it began. It orders lifetimes, and tells one from an earlier one with the same
   * key.
   */
  readonly index: number;
  /** The wall clock at which it began. */
  readonly began: number;
  readonly lasts_s: number;
  /**
   * At least so much time has passed since it began. Only boot-time clocks add to it, never the wall clock.
   */
  readonly passed_s: number;
}
