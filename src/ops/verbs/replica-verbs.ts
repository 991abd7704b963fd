/**
 * The remote calls (verbs) with which jobs replicate instances between paired clusters (sites). One site
 * sends a backup, called a recovery point, and the other writes it to its stopped copy of the instance, the
 * standby. The calls are implemented in src/node/local/sites/transfer and src/node/local/sites/points.
 */

import type { Doubt } from '../../config/copies/doubt-marks.ts';
import type { InstanceBackup } from './export-verbs.ts';
import { verb } from './verb.ts';

/**
 * Identifies a recovery point. The instance's record in `site_replicas` gives the site, and the backup
 * storage (target) and folder that hold the point.
 */
export interface PointRef {
  /** The UUID of the instance. */
  readonly instance: string;
  readonly id: string;
}

export interface DiskPart {
  /** The disk's index among the instance's disks, including those for UEFI or TPM state. */
  readonly disk: number;
  readonly offset_mib: number;
  readonly length_mib: number;
}

export interface StoredPoint {
  /** Set if it was read from a doubtful replica. */
  readonly doubt?: Doubt;
  readonly id: string;
  readonly time: number;
  readonly size_bytes: number;
}

export interface SentPoint extends StoredPoint {
  /** How the changes were found, for the job's log. */
  readonly method: string;
  /** The instance had a guest during the capture. */
  readonly live: boolean;
}

export interface AcceptedPoint extends Pick<StoredPoint, 'doubt'> {
  readonly size_bytes: number;
  /** The settings as the other site has sent them. They must not be trusted. */
  readonly settings: InstanceBackup;
  /** Whether `replica.compact` should run after the point has been written to the disks. */
  readonly compact: boolean;
  /** Set if the sender waits for the outcome. The value is the state that its guest was in. */
  readonly awaited?: 'running' | 'stopped';
}

const on_disks = { lease: true, writes: true, abortable: true, attempt_minutes: 60 } as const;
const without_disks = { lease: false, abortable: true, attempt_minutes: 60 } as const;

export const replica_verbs = {
  /**
   * Sends a new recovery point to the other site. `wait` in the result says why that site was still not ready
   * after `wait_s`. With `urgent`, that site postpones the compaction of its points, because a planned move
   * of the instance may follow. With `patient`, the transfer survives short outages.
   */
  'replica.send': verb<
    { instance: string; wait_s: number; urgent: boolean; patient: boolean; stop_token?: string },
    SentPoint | { wait: string }
  >(on_disks),
  /** Waits until the other site's standby has the point, and fails with that site's error. */
  'replica.confirm': verb<PointRef>(without_disks),
  /**
   * Checks the files of the complete incoming point, and makes it a backup. It runs on a node that has the
   * target's directory.
   */
  'replica.accept': verb<PointRef, AcceptedPoint>(without_disks),
  /**
   * Writes a point to the instance's disks, which must be in the point's order and at least as large. `from`
   * is the point that the same disks had before this load, or before an interrupted load of the same point.
   */
  'replica.load': verb<PointRef & { from: string | null }>(on_disks),
  /**
   * Shortens the backup chains of the applied recovery point. If the disks turn out to differ from that
   * point, nothing changes and `intact` is false.
   */
  'replica.compact': verb<PointRef, { intact: boolean }>(on_disks),
  /** Compares a part of the node's own replica with the checksums of the applied point. */
  'replica.verify': verb<PointRef & DiskPart, { differing_bytes: number }>(on_disks),
  /** Saves the disks of a standby as a new point. */
  'replica.seed': verb<{ instance: string }, StoredPoint>(on_disks),
  /**
   * Deletes these recovery points, and the files of abandoned transfers. It refuses to delete the applied and
   * the newest point. `removed` means that the points have expired because their instance was removed, which
   * must still be the case. If that changes after some deletions, `kept` has the remaining points.
   */
  'replica.prune': verb<
    { instance: string; ids: readonly string[]; removed?: true },
    { kept: readonly string[] } | null
  >({
    lease: false,
    abortable: true,
  }),
};
