/**
 * Types for the working data of the search for the best balancing move, which is the one that gives the
 * lowest score. They are shared by move-search.ts, instance-trial.ts and search-bounds.ts. A "column" holds
 * one load metric of all nodes, whose standard deviation is a part of the score.
 */
import type { Table } from '../model/table.ts';
import type { Candidates } from './search-candidates.ts';
import type { Columns } from './search-columns.ts';

export interface MoveRules {
  /** Whether a move may create a replica on another node. */
  readonly disk_moves: boolean;
  /** Whether a move may change the primary node. */
  readonly instance_moves: boolean;
  /**
   * If true, moves that replace the primary are forbidden. Moves that combine a failover with a new replica
   * are allowed only if the primary is offline or drained. Plain failovers are not restricted.
   */
  readonly restricted_migration: boolean;
  /** Whether to ignore soft limits, such as a node's ratio of virtual CPUs. */
  readonly ignore_soft_errors: boolean;
}

export interface MoveSearch {
  readonly table: Table;
  /** `nodes` has all nodes of the group, in ascending order. `online` has those that can take instances. */
  readonly nodes: readonly number[];
  readonly online: readonly number[];
  readonly rules: MoveRules;
  /**
   * `roles` has the metrics that follow the primary role. `copies` has the metrics that follow each copy of
   * the disks.
   */
  readonly roles: Columns;
  readonly copies: Columns;
  readonly reserved: Reserved;
  readonly base: Base;
  /**
   * How many instances with each exclusion tag run in each location, such as a rack, counted over the online
   * nodes ({@link countPairs}).
   */
  readonly pairs: Int32Array;
  readonly candidates: Candidates;
  readonly bounds: Bounds;
  readonly scratch: Scratch;
}

/** The metric column for the memory that nodes reserve as secondaries. */
export interface Reserved {
  readonly value: Float64Array;
  readonly unit: Float64Array;
  sum: number;
  squares: number;
  /** How much the score rises for each unit by which `sum` rises. */
  readonly total_weight: number;
}

/** The parts of the current score. */
export interface Base {
  /** The part from all metrics that are sums, and from broken placement rules. */
  linear: number;
  roles: number;
  copies: number;
  reserved: number;
}

/** Reusable buffers, mainly for the columns' sums without the instance whose moves are being scored. */
export interface Scratch {
  /** For each instance, a lower bound of the score after any of its moves ({@link leastScoreOf}). */
  readonly least: Float64Array;
  /** The totals of the `roles` columns without the instance's primary. */
  readonly primary_sums: Float64Array;
  readonly primary_squares: Float64Array;
  /**
   * The totals of the `copies` columns without the instance's copy on its primary node (`first_…`), or on its
   * secondary node (`second_…`).
   */
  readonly first_sums: Float64Array;
  readonly first_squares: Float64Array;
  readonly second_sums: Float64Array;
  readonly second_squares: Float64Array;
  /**
   * The possible error in the scores of the moves to the current target. Precision is lost when a variance is
   * close to zero.
   */
  slack: number;
}

export interface Bounds {
  readonly roles: Chords;
  readonly copies: Chords;
  readonly reserved: Chord & { cap: number };
  /**
   * The class and the bucket of each instance. Instances with the same demand form a class, and classes with
   * similar demands share a bucket.
   */
  readonly class_of: readonly (Taker | undefined)[];
  readonly bucket_of: readonly (Taker | undefined)[];
  readonly buckets: readonly Taker[];
  /** A counter that rises whenever the bounds are recomputed for a new state. */
  round: number;
}

/**
 * The demand of a class or a bucket of instances. Each instance's demand lies between the low and the high
 * amounts.
 */
export interface Taker {
  readonly role_low: Float64Array;
  readonly role_high: Float64Array;
  readonly copy_low: Float64Array;
  readonly copy_high: Float64Array;
  readonly spindles_low: Float64Array | null;
  readonly spindles_high: Float64Array | null;
  /** The most memory that a secondary node reserves for any of these instances. */
  readonly kept: number;
  /** The round for which `least_secondary` and `least_primary` were computed. */
  round: number;
  /**
   * The least that any target node adds to the score: as the new secondary, and as the new primary including
   * its copy of the disks.
   */
  least_secondary: number;
  least_primary: number;
}

/** A linear lower bound for a column's part of the score: `base + slope × change of the sum of squares`. */
export interface Chord {
  base: number;
  slope: number;
}

export interface Chords {
  /** The sum of the chords' bases over all columns. */
  base: number;
  readonly slope: Float64Array;
  /**
   * For each column, the upper limit at which one node's change to the sum of squares is capped in the bound.
   */
  readonly cap: Float64Array;
  /** For each column, the largest demand of any instance. */
  readonly most: Float64Array;
  readonly most_spindles: Float64Array;
}
