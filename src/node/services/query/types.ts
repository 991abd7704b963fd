/**
 * What queries are made of: Ganeti's resources, field kinds, result statuses and filters (its wire form).
 */

import type { StateView } from '../../../config/api.ts';
import type { Job } from '../../../config/model.ts';
import type { GuestDetails } from '../../../drivers/hypervisor/types.ts';
import type { OsDefinition } from '../../../drivers/os/types.ts';
import type { ProviderReport } from '../../../drivers/storage/types.ts';
import type { LiveNode } from '../../../ops/types.ts';

/** `unit`: MiB. `timestamp`: seconds. */
export type FieldKind = 'unknown' | 'text' | 'bool' | 'number' | 'float' | 'unit' | 'timestamp' | 'other';

export interface FieldDefinition {
  readonly name: string;
  readonly title: string;
  readonly kind: FieldKind;
  readonly doc: string;
}

/** Ganeti's: 0 normal, 1 unknown field, 2 no data, 3 unavailable, 4 offline; the value is null unless 0. */
export type Cell = readonly [status: 0 | 1 | 2 | 3 | 4, value: unknown];

export interface QueryAnswer {
  readonly fields: readonly FieldDefinition[];
  /** One list a row, a cell for each of `fields`. */
  readonly data: readonly (readonly Cell[])[];
}

/** As it came: `["&", ["==", "status", "running"], ["?", "admin_up"]]`. Whoever uses it checks it. */
export type QueryFilter = readonly unknown[];

/** A filter that means nothing; the message says what is wrong with it and what was expected. */
export class QueryError extends Error {
  override readonly name = 'QueryError';
}

/** Objects that were asked for by name and are not there. */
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
  /** By node uuid; missing when the leader has not heard it. */
  readonly live: ReadonlyMap<string, LiveNode>;
  /** Committed entries that a member lacks, by member number; absent: nobody asked the leader. */
  readonly lags?: ReadonlyMap<number, number>;
  /** Member number of the leader; 0 when unknown. */
  readonly leader: number;
  /** Members that vote. */
  readonly voters: readonly number[];
  readonly wall_s: number;
  /** The leader was not asked: `live` may be of any age. */
  readonly stale?: boolean;
  /** In the place of the state's, where archived ones are asked for. */
  readonly jobs?: readonly Job[] | null;
  /** By node uuid, of those that have just answered; absent: nobody was asked. */
  readonly definitions?: ReadonlyMap<string, readonly OsDefinition[]>;
  /** The storage providers of each node that answered, by its UUID. Only queries about them ask. */
  readonly providers?: ReadonlyMap<string, readonly ProviderReport[]>;
  /**
   * What a node says about its guests, by instance UUID; undefined if it was not asked (guest-details.ts).
   */
  readonly guestDetails?: (node: string) => ReadonlyMap<string, GuestDetails> | undefined;
  /** For a client of Ganeti's: mirrored disks are `drbd` in what it is told, and in its filters. */
  readonly ganeti?: boolean;
}
