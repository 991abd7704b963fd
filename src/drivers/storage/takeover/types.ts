/** What a host finds out about volumes that Ganeti created, before Skein takes them over. */

import type { DiskSpec } from '../types.ts';

/**
 * The metadata of a DRBD replica. The generation identifiers are in hexadecimal, and '0' if there is none.
 */
export interface ReplicaMetadata {
  /** The size that the device last had. */
  readonly device_mib: number;
  readonly current: string;
  /** The generation at which this replica began to be written without its peer. */
  readonly bitmap: string;
  readonly history: readonly string[];
  readonly up_to_date: boolean;
}

export interface FoundVolume {
  /** The volume's size. For DRBD, it is the size of the data volume. */
  readonly size_mib: number;
  readonly replica?: ReplicaMetadata;
}

export interface GanetiFiles {
  /** The text of `config.data`; '' if this host has none. */
  readonly config: string;
  /** The name of Ganeti's master node. */
  readonly master: string;
}

export interface Takeover {
  readGaneti(): Promise<GanetiFiles>;
  /** Rejects if a guest with this UUID, or a Xen domain with this name, runs on this host. */
  needStopped(instance_uuid: string, name?: string): Promise<void>;
  /** Rejects if the disk is open on this host. It activates and changes nothing. */
  needUnused(template: string, disk: DiskSpec): Promise<void>;
  /**
   * Returns the volume's size, and rejects if the volume is missing. Only a volume of an external storage
   * provider is attached for this, and it is detached again.
   */
  measure(template: string, disk: DiskSpec): Promise<FoundVolume>;
  /** Zeroes the part of a DRBD data volume that is beyond the device, so that the disk can grow into it. */
  clearEnd(disk: DiskSpec): Promise<void>;
}
