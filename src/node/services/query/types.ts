/**
 * The basic types of queries, which follow Ganeti's: field kinds, cell statuses, and filters in the wire
 * format.
 */

import type { StateView } from '../../../config/api.ts';
import type { Job } from '../../../config/model.ts';
import type { GuestDetails } from '../../../drivers/hypervisor/types.ts';
import type { OsDefinition } from '../../../drivers/os/types.ts';
import type { ProviderReport } from '../../../drivers/storage/types.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { TakeoverOf } from '../../cluster/ha/protection.ts';

/** A `unit` is a size in MiB, and a `timestamp` is in Unix seconds. */
export type FieldKind = 'unknown' | 'text' | 'bool' | 'number' | 'float' | 'unit' | 'timestamp' | 'other';

export interface FieldDefinition {
  readonly name: string;
  readonly title: string;
  readonly kind: FieldKind;
  readonly doc: string;
}

/**
 * A value with Ganeti's status: 0 normal, 1 unknown field, 2 no data, 3 unavailable, 4 offline. The value is
 * null unless the status is 0.
 */
export type Cell = readonly [status: 0 | 1 | 2 | 3 | 4, value: unknown];

export interface QueryAnswer {
  readonly fields: readonly FieldDefinition[];
  /** One list for each row, with a cell for each of `fields`. */
  readonly data: readonly (readonly Cell[])[];
}

/**
 * A filter in the wire format, such as `["&", ["==", "status", "running"], ["?", "admin_up"]]`. It is not
 * validated until it is compiled.
 */
export type QueryFilter = readonly unknown[];

/** An invalid query or filter. The message says what is wrong and what was expected. */
export class QueryError extends Error {
  override readonly name = 'QueryError';
}

/** Thrown if objects that were requested by name do not exist. */
export class UnknownNames extends Error {
  override readonly name = 'UnknownNames';
  readonly names: readonly string[];
  constructor(what: string, names: readonly string[]) {
    super(`${what} ${names.map((name) => JSON.stringify(name)).join(', ')} does not exist`);
    this.names = names;
  }
}

export interface QueryWorld {
  readonly state: StateView;
  /**
   * The latest reports that the nodes have sent to the leader about their guests and resources, by node UUID.
   * A node from which the leader has no report has no entry.
   */
  readonly live: ReadonlyMap<string, LiveNode>;
  /**
   * The number of committed Raft log entries that each node lacks, by Raft member ID. Undefined if the leader
   * was not asked.
   */
  readonly lags?: ReadonlyMap<number, number>;
  /** The Raft member ID of the leader, or 0 if it is unknown. */
  readonly leader: number;
  /** The Raft member IDs of the voting nodes. */
  readonly voters: readonly number[];
  readonly wall_s: number;
  /** True if the leader was not asked, so `live` may be of any age. */
  readonly stale?: boolean;
  /** If set, these jobs are used instead of those in the state. That is how archived jobs are included. */
  readonly jobs?: readonly Job[] | null;
  /**
   * The OS definitions of each node that has just answered, by node UUID. Undefined if the nodes were not
   * asked.
   */
  readonly definitions?: ReadonlyMap<string, readonly OsDefinition[]>;
  /**
   * The storage providers of each node that has answered, by node UUID. It is only set for queries about
   * providers.
   */
  readonly providers?: ReadonlyMap<string, readonly ProviderReport[]>;
  /**
   * What a node says about its guests, by instance UUID; undefined if it was not asked (guest-details.ts).
   */
  readonly guestDetails?: (node: string) => ReadonlyMap<string, GuestDetails> | undefined;
  /** Why automatic failover is on hold. Empty or undefined if it is not. */
  readonly held?: string;
  /** Whether another node could take a guest. Undefined if that was not computed (recent-takeovers.ts). */
  readonly takeoverOf?: TakeoverOf;
  /**
   * Returns the kinds of an instance's problems, the worst first. Undefined unless a leader was asked for
   * them.
   */
  readonly problemsOf?: (instance_name: string) => readonly string[];
  /** True for a member of a project, who may not learn about the state of the cluster as a whole. */
  readonly is_member?: boolean;
  /** True for a Ganeti client. Mirrored disks are then called `drbd`, both in the answer and in filters. */
  readonly ganeti?: boolean;
}
