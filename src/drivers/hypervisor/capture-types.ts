/**
 * The hypervisor feature `capture`: the disks of a running guest as they were at one instant, readable while
 * it goes on writing.
 */

import type { DiskExport } from '../nbd/disk-reader.ts';

/**
 * Asks the hypervisor to record writes from the instant of a capture. The records exist only as long as they
 * have seen every write.
 */
export interface Tracking {
  /**
   * Names an independent sequence of captures, such as the backups to one target. Letters, digits, `-`, `_`
   * and `@`.
   */
  readonly series: string;
  /** Names this capture within the series, with the same characters. It must never have been used before. */
  readonly id: string;
  /** An earlier capture of the series, whose changes are wanted. The records of all others are dropped. */
  readonly since: string | null;
  /**
   * The guest was stopped with this token, and the caller knows that nothing has written to its disks since.
   * It counts once.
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
   * The reader is another program, which may read holes too. Otherwise only data, or only the changes, are
   * kept.
   */
  readonly whole?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Instant {
  /** Why the changes after {@link Tracking.since} are unknown. Null if every export has its bitmap. */
  readonly untracked: string | null;
  /** How long the guest's writes were held back to fix the instant. */
  readonly paused_ms: number;
}

/** In bytes. */
export type ChangedRange = [offset: number, length: number];

/** For all bitmaps of a guest. It bounds the agent's memory, and the message to another host. */
export const max_changed_ranges = 100_000;

export interface DiskPath {
  readonly uuid: string;
  readonly path: string;
}

/**
 * The records of {@link Tracking} outside a guest's process. No call rejects, and null means that the changes
 * are unknown.
 */
export interface CarriedChanges {
  /**
   * Of a guest that the migration with this key has just sent. They are for {@link receive} on the target.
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

/** A guest has at most one capture. A slow or absent reader never slows the guest down. */
export interface DiskCapture {
  readonly carried?: CarriedChanges;
  /** The uuids of the disks that the guest has, in its order. Only these can be captured. */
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
   * Exports the disks, in their order. Empty if the guest never writes, so that its volumes can be read
   * directly.
   */
  serve(name: string, options: ServeOptions): Promise<readonly CaptureExport[]>;
  /** Rejects unless the exports have shown the data of the instant all the time until now. */
  check(name: string): Promise<void>;
  /** Does nothing if the guest has no capture or is not running. */
  end(name: string): Promise<void>;
}
