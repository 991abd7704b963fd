/** Declares the table of the replicated state that holds instances, and the types of its records. */

import type { Stamps } from '../cluster/tables.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './instance-schemas.ts';

export const instance_tables = {
  instances: table<Instance>({ level: 1 }),
};

export interface Owner extends Infer<typeof schemas.owner> {}
export interface Evidence extends Infer<typeof schemas.evidence> {}

export interface OwnerChange extends Owner {
  readonly time: number;
  readonly evidence: Evidence;
  readonly from: Owner | null;
}

export interface Nic extends Infer<typeof schemas.nic> {}

/** A live migration in progress. While it is recorded, neither side resumes the guest on its own. */
export interface Migration {
  readonly job: number;
  /** The UUID of the destination node, and the value of its boot counter. */
  readonly node: string;
  readonly boot: number;
  /**
   * The instance gets this `owner.epoch` and this `guarded` when the destination node becomes its owner. The
   * guest process there was started with both.
   */
  readonly epoch: number;
  readonly guarded: boolean;
}

/** A move between clusters whose outcome is unknown (unsettled-move.ts). */
export interface UnsettledMove {
  /**
   * - `sent`: the other cluster may have the instance, and has not promised to keep it.
   * - `received`: all disks are here, but the other cluster may not know that.
   * - `receiving`: the disks may be incomplete, and Ganeti may have removed its own.
   */
  readonly stage: 'sent' | 'received' | 'receiving';
  readonly job: number;
  readonly time: number;
}

export interface Instance extends Infer<typeof schemas.newInstance>, Stamps {
  /** The earlier names under which it may have backups, oldest first. */
  readonly former_names?: readonly string[];
  /** Devices that were removed or changed, but which the guest may use until it stops (apply-retired.ts). */
  readonly retired?: {
    /** With `keep`, the disk is then detached instead of deleted. */
    readonly disks: readonly { readonly uuid: string; readonly keep: boolean }[];
    readonly nics: readonly Nic[];
  };
  /**
   * The size that the running guest may still have, after the configured size was lowered. Only instances in
   * a project have this (see projects/running-size.ts).
   */
  readonly running_size?: { readonly vcpus: number; readonly maxmem: number };
  readonly owner: Owner;
  /**
   * True if the guest is HA-managed, which means that its host stops it when the host's lease expires. Only
   * then may missing heartbeats alone cause a failover. The value is fixed until the next assignment of an
   * owner, because the host's supervisor process receives it when the guest is started.
   */
  readonly guarded: boolean;
  readonly migration?: Migration;
  /**
   * Set during post-copy: the guest runs, but part of its memory may still be only in the source process.
   * That process stays paused until this job has seen all memory arrive, or has ended.
   */
  readonly memory_from?: Owner & { readonly job: number };
  /**
   * A description of the rollback or restore that has begun to write the instance's disks and has not
   * finished. The guest cannot start meanwhile.
   */
  readonly overwritten_by?: string;
  /** Set while it is offline because the outcome of a move between clusters is unknown (feature level 7). */
  readonly unsettled_move?: UnsettledMove;
  /** About when its disks last went back in time. It only rises, and determines the VM generation ID. */
  readonly rewound_at?: number;
  /** The UUID of the drained node that the instance has left, and to which it returns with `node undrain`. */
  readonly home?: string;
  /**
   * Set if the owner node has stopped the guest, and will not start it again under this assignment (`epoch`).
   * Another node may then take it over.
   */
  readonly released?: { readonly epoch: number; readonly text: string };
  /**
   * An epoch numbers each assignment of an owner. This is the highest one that must not be reused, if that is
   * above `owner.epoch`. The destination of a migration may still be waiting with it, or voters that were
   * lost may have used it.
   */
  readonly last_epoch?: number;
  /** The last eight changes of owner, newest last. */
  readonly owner_log: readonly OwnerChange[];
}
export type AdminState = Instance['admin_state'];
