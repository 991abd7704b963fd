/**
 * The remote calls (verbs) with which jobs have a node work on disks and volume groups. They are implemented
 * in src/node/local/disks.
 */

import type { LogicalId } from '../../config/value-types.ts';
import type { LvmReport } from '../../drivers/storage/lvm/types.ts';
import type { DiskSpec } from '../../drivers/storage/types.ts';
import { verb } from './verb.ts';

export interface PlacedDisk {
  readonly template: string;
  readonly spec: DiskSpec;
}

/**
 * Says why a node has not deleted a volume. It does so by itself once another copy is proven to be current.
 */
export interface Kept {
  readonly kept: string;
}

export const disk_verbs = {
  'disk.create': verb<{ disk: string }>({ lease: true, attempt_minutes: 10 }),
  'disk.remove': verb<{ template: string; disk: DiskSpec }, Kept | null>({ lease: false, deletes: true }),
  /**
   * Creates a disk that belongs to no instance yet. It is empty, or a copy of the disk `from`. That disk must
   * be on this node, and its guest must not be running. `instance` is '' if `from` is detached.
   */
  'disk.make': verb<{ instance: string; disk: PlacedDisk; from: PlacedDisk | null; rate_mib_s?: number }>({
    lease: true,
    abortable: true,
  }),
  /**
   * Removes these disks from this node, except for those that belong to an instance. It returns true, because
   * a result of null means that the node was lost.
   */
  'disk.discard': verb<{ disks: readonly PlacedDisk[] }, Kept | true>({ lease: false }),
  /** Why the instance's disks, or only `disks`, cannot be replaced while its guest runs; null if they can. */
  'disk.may-mirror': verb<{ instance: string; disks?: readonly string[] }, { problem: string | null }>({
    lease: false,
    read_only: true,
  }),
  /**
   * Copies a running guest's disks to these new ones. Afterwards the guest writes to both, until
   * `disk.settle`. Each replaces the disk with its index. The replicas on the node `second` are filled too.
   */
  'disk.mirror': verb<{
    instance: string;
    epoch: number;
    disks: readonly PlacedDisk[];
    second?: string;
    rate_mib_s?: number;
  }>({
    lease: true,
    abortable: true,
  }),
  /**
   * Leaves the guest on the new disks (`volumes`, by uuid) if the configuration has them, and otherwise on
   * its old ones. If those are mirrored, `replaced` has their UUIDs.
   */
  'disk.settle': verb<{ instance: string; volumes: readonly string[]; replaced?: readonly string[] }, true>({
    lease: false,
  }),
  /** Returns the size of an existing volume. Fails unless an instance could adopt that volume as its disk. */
  'disk.inspect': verb<{ template: string; volume: LogicalId }, { size_mib: number }>({
    lease: false,
    read_only: true,
  }),
  'disk.adopt': verb<{ disk: PlacedDisk; volume: LogicalId }>({ lease: true }),
  /** Undoes `disk.adopt`. It never deletes anything. */
  'disk.give-back': verb<{ disk: PlacedDisk; volume: LogicalId }>({ lease: false }),
  /** Grows a volume to the size in `disk` before the configuration has that size. */
  'disk.extend': verb<{ instance: string; disk: PlacedDisk }>({
    lease: true,
    writes: true,
    attempt_minutes: 10,
  }),
  /**
   * Opens the disks of an instance of this node for another use, or closes them. On any other node it does
   * nothing.
   */
  'disk.reopen': verb<{ instance: string; use: 'exclusive' | 'migration' | 'none' }>({ lease: true }),
  /**
   * Describes this host's volume of a disk. If a replica is `outdated`, that is also recorded in the Raft
   * log.
   */
  'disk.info': verb<
    { disk: string; test_writes?: boolean },
    { exists: boolean; path: string; size_mib: number; outdated?: string }
  >({
    lease: false,
    read_only: true,
  }),
  /** Copies a disk's contents from the node `from` to this host's volume. The guest must not be running. */
  'disk.copy': verb<{ disk: string; from: string; compress?: boolean }, { copied_bytes: number }>({
    lease: true,
    writes: true,
    abortable: true,
    attempt_minutes: 60,
  }),
  /**
   * Compares this host's copy of a mirrored disk with the other one, while its guest runs. With `only_own`,
   * it only reads this host's copy. A host with release 0.3.0 ignores that, and so reads both.
   */
  'disk.compare': verb<
    { disk: string; only_own?: boolean },
    {
      compared_bytes: number;
      differing: readonly { readonly offset: number; readonly length: number }[];
      differing_bytes: number;
      restless_bytes: number;
    }
  >({ lease: false, abortable: true }),
  /** Grows this host's volume to the configured size, and notifies the guest if it runs here. */
  'disk.grow': verb<{ disk: string }>({ lease: true }),
  /**
   * The sizes that disks of one template would have once they are created or grown here, or why they do not
   * fit.
   */
  'disk.fit': verb<{ disks: readonly PlacedDisk[] }, { sizes_mib: readonly number[] } | { problem: string }>({
    lease: false,
    read_only: true,
  }),
  /** Writes the name of a disk's instance into the tag of its volume. */
  'disk.tag': verb<{ disk: string }>({ lease: false }),
  'lvm.report': verb<Record<string, never>, LvmReport>({ lease: false, read_only: true }),
  'lvm.allocatable': verb<{ device: string; allocatable: boolean }>({ lease: false }),
  /** Removes missing physical volumes. It fails if that would delete a volume that is not in `may_delete`. */
  'lvm.repair': verb<{ group: string; may_delete: readonly string[] | null }>({ lease: false }),
};
