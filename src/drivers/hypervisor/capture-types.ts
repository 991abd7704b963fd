/**
 * The types of the hypervisor feature `capture`. A capture lets a reader see the disks of a running guest as
 * they were at one instant, while the guest goes on writing.
 */

import type { DiskExport } from '../nbd/disk-reader.ts';

/**
 * Asks the hypervisor to record which ranges the guest writes after the instant of a capture. A record is
 * discarded as soon as it could have missed a write.
 */
export interface Tracking {
  /**
   * Names an independent sequence of captures, such as the backups to one target. Letters, digits, `-`, `_`
   * and `@`.
   */
  readonly series: string;
  /** Names this capture within the series, with the same characters. It must never have been used before. */
  readonly id: string;
  /**
   * The ID of an earlier capture of the series. The caller wants the changes since that capture. The records
   * of all other captures of the series are dropped.
   */
  readonly since: string | null;
  /**
   * The token that was passed to the driver's `stop` when the guest was stopped. By giving it here, the
   * caller asserts that nothing has written to the guest's disks since, so that the changes recorded before
   * the stop are still complete. A token can be used only once.
   */
  readonly stop_token?: string | undefined;
}

/** One disk of a capture. It must be read with `DiskReader`. */
export interface CaptureExport extends DiskExport {
  readonly disk: string;
  /**
   * The export has the NBD context `qemu:dirty-bitmap:NAME`, which marks all that was written after
   * {@link Tracking.since}.
   */
  readonly bitmap?: string;
}

export interface ServeOptions {
  /**
   * True if the reader is an external program, which may also read holes. Otherwise the capture preserves
   * only the allocated data, or only the changed ranges.
   */
  readonly whole?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Instant {
  /**
   * A message that says why the changes after {@link Tracking.since} are unknown. Null if every export has a
   * dirty bitmap of those changes.
   */
  readonly untracked: string | null;
  /** How long the guest's writes were held back to fix the instant. */
  readonly paused_ms: number;
}

/** A range of a disk that has changed. The offset and the length are in bytes. */
export type ChangedRange = [offset: number, length: number];

/**
 * The limit on the number of ranges in all bitmaps of a guest together. It bounds the agent's memory use and
 * the size of the message to another host.
 */
export const max_changed_ranges = 100_000;

export interface DiskPath {
  readonly uuid: string;
  readonly path: string;
}

/**
 * Keeps the change records of {@link Tracking} when the guest's process ends, at a stop or a migration. No
 * method rejects. A null result means that the changes are unknown.
 */
export interface CarriedChanges {
  /**
   * Returns the change records of a guest that the migration with this key has just sent away. The caller
   * passes them to {@link receive} on the target host.
   */
  ofSent(name: string, migration_key: string): Promise<Uint8Array | null>;
  receive(name: string, changes: Uint8Array): Promise<void>;
  /** The changes of each disk of a stopped guest. It also begins the record for {@link Tracking.id}. */
  ofStopped(
    name: string,
    disks: readonly DiskPath[],
    tracking: Tracking,
  ): Promise<readonly (readonly ChangedRange[])[] | null>;
}

/**
 * The operations on the capture of a guest, which has at most one at a time. A slow or absent reader never
 * slows the guest down.
 */
export interface DiskCapture {
  readonly carried?: CarriedChanges;
  /**
   * Returns the UUIDs of the disks that the running guest has, in the guest's order. Only these can be
   * captured.
   */
  disks(name: string): Promise<readonly string[]>;
  /**
   * Ends an earlier capture, and prepares a new one. It does not fix the instant, so a guest need not be
   * frozen for it.
   * @param disks their uuids
   */
  prepare(name: string, disks: readonly string[]): Promise<void>;
  /** Fixes the instant for all prepared disks. */
  begin(name: string, tracking: Tracking | null): Promise<Instant>;
  /**
   * Exports the prepared disks, in the order in which they were given. The result is empty if the
   * hypervisor's guests never write, in which case the caller can read the volumes directly.
   */
  serve(name: string, options: ServeOptions): Promise<readonly CaptureExport[]>;
  /** Rejects if the exports have, at any time so far, stopped showing the data of the captured instant. */
  check(name: string): Promise<void>;
  /** Does nothing if the guest has no capture or is not running. */
  end(name: string): Promise<void>;
}
