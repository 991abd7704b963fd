/**
 * The types for what LVM reports on a host, and for the changes that the `skein node` commands can make
 * there. Sizes are in MiB.
 */

export interface PhysicalVolume {
  /** Its device, or `[unknown]` if it is missing. */
  readonly name: string;
  readonly size_mib: number;
  readonly free_mib: number;
  readonly allocatable: boolean;
  readonly missing: boolean;
}

export interface ThinPool {
  /** How full the data and the metadata are. Both percentages are 0 while the pool is inactive. */
  readonly data_percent: number;
  readonly metadata_percent: number;
  /** True if the pool zeroes a block before it gives the block to a volume. */
  readonly zeroes: boolean;
  /** True if a write fails at once when the pool is full, instead of hanging. */
  readonly errors_when_full: boolean;
  /** True if the pool has failed, or its metadata is read-only. */
  readonly failed: boolean;
}

export interface LogicalVolume {
  readonly name: string;
  readonly size_mib: number;
  readonly tags: readonly string[];
  readonly open: boolean;
  /** True if a part of the volume is on a missing physical volume. */
  readonly damaged: boolean;
  /** The number of stripes of the volume's first segment, or 0 for a thin volume. */
  readonly stripes: number;
  /** The devices that hold it, each with its share. A thin volume has none. */
  readonly parts: readonly { readonly device: string; readonly size_mib: number }[];
  /** The thin pool that holds it, or ''. */
  readonly in_pool: string;
  /** Present if it is a thin pool. */
  readonly pool?: ThinPool;
}

export interface VolumeGroup {
  readonly name: string;
  readonly size_mib: number;
  readonly free_mib: number;
  readonly extent_mib: number;
  /** Absent if it has none. */
  readonly tags?: readonly string[];
  readonly physical: readonly PhysicalVolume[];
  readonly volumes: readonly LogicalVolume[];
}

export interface LvmReport {
  readonly groups: readonly VolumeGroup[];
  /** Physical volumes that are in no group. */
  readonly unused: readonly PhysicalVolume[];
}

/** Something that an administrator must attend to. Its text stays the same while the condition lasts. */
export interface LvmFinding {
  readonly severity: 'warning' | 'error';
  readonly text: string;
  /** For a thin pool that is filling up: the percentage that it has reached. */
  readonly fill_percent?: number;
}

export interface VolumeManager {
  /** Reads a fresh report from LVM, never a cached one. */
  read(): Promise<LvmReport>;
  findings(report: LvmReport): readonly LvmFinding[];
  setAllocatable(device: string, allocatable: boolean): Promise<void>;
  /**
   * Removes the missing physical volumes from a group.
   * @param may_delete The names of the damaged logical volumes that may be deleted to do so. If it is null,
   * none may be deleted, not even LVM's internal volumes.
   */
  removeMissing(group: string, may_delete: readonly string[] | null): Promise<void>;
}
