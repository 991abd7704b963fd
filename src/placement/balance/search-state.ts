/** The working data of the search for the best move, shared by the search, its trials and its bounds. */
import type { Table } from '../model/table.ts';
import type { Candidates } from './search-candidates.ts';
import type { Columns } from './search-columns.ts';

export interface MoveRules {
  /** May a copy be made on another node? */
  readonly disk_moves: boolean;
  /** May the primary change? */
  readonly instance_moves: boolean;
  /** No replacing of primaries; migrations only off drained nodes, other than plain failovers. */
  readonly restricted_migration: boolean;
  /** Soft limits do not count. */
  readonly ignore_soft_errors: boolean;
}

export interface MoveSearch {
  readonly table: Table;
  /** Of the group, ascending; and those of them that can take instances. */
  readonly nodes: readonly number[];
  readonly online: readonly number[];
  readonly rules: MoveRules;
  /** What goes with the primary; what goes with each copy. */
  readonly roles: Columns;
  readonly copies: Columns;
  readonly reserved: Reserved;
  readonly base: Base;
  /** {@link countPairs} of the online nodes. */
  readonly pairs: Int32Array;
  readonly candidates: Candidates;
  readonly bounds: Bounds;
  readonly scratch: Scratch;
}

/** The column of memory in reserve. */
export interface Reserved {
  readonly value: Float64Array;
  readonly unit: Float64Array;
  sum: number;
  squares: number;
  /** What the score gains for each unit of the sum. */
  readonly total_weight: number;
}

/** Shares of the score as it is now. */
export interface Base {
  /** Of all metrics that are sums, and of broken rules. */
  linear: number;
  roles: number;
  copies: number;
  reserved: number;
}

/** What is left of the columns' sums without the instance that is being looked at. */
export interface Scratch {
  /** Of each instance: {@link leastScoreOf}. */
  readonly least: Float64Array;
  /** Of the primary columns, without its primary. */
  readonly primary_sums: Float64Array;
  readonly primary_squares: Float64Array;
  /** Of the copy columns, without its copy on the primary node; without that on the secondary node. */
  readonly first_sums: Float64Array;
  readonly first_squares: Float64Array;
  readonly second_sums: Float64Array;
  readonly second_squares: Float64Array;
  /**
   * How far off the scores of the moves to one target may be: where a spread nearly vanishes, digits are
   * lost.
   */
  slack: number;
}

export interface Bounds {
  readonly roles: Chords;
  readonly copies: Chords;
  readonly reserved: Chord & { cap: number };
  /**
   * Instances that take the same are of one class, and classes that take about the same are in one bucket.
   */
  readonly class_of: readonly (Taker | undefined)[];
  readonly bucket_of: readonly (Taker | undefined)[];
  readonly buckets: readonly Taker[];
  /** Counts the states for which bounds were worked out. */
  round: number;
}

/** What some instances take: something between the low amounts and the high ones. */
export interface Taker {
  readonly role_low: Float64Array;
  readonly role_high: Float64Array;
  readonly copy_low: Float64Array;
  readonly copy_high: Float64Array;
  readonly spindles_low: Float64Array | null;
  readonly spindles_high: Float64Array | null;
  /** Memory that a secondary keeps for them, at most. */
  readonly kept: number;
  /** The round for which the rest was worked out. */
  round: number;
  /** The least that any target adds: as the new secondary; as the new primary, with a copy. */
  least_secondary: number;
  least_primary: number;
}

/** A column's chord: its share of the score is at least `base + slope × change of the sum of squares`. */
export interface Chord {
  base: number;
  slope: number;
}

export interface Chords {
  /** Of all columns. */
  base: number;
  readonly slope: Float64Array;
  /** What one node's change counts for at most. */
  readonly cap: Float64Array;
  /** The largest amounts of any instance. */
  readonly most: Float64Array;
  readonly most_spindles: Float64Array;
}
