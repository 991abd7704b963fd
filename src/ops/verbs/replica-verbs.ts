/**
 * The verbs that move the data of instances between sites. They are implemented in
 * src/node/local/sites/transfer and points.
 */

import type { InstanceBackup } from './export-verbs.ts';
import { verb } from './verb.ts';

/** The instance's record in `site_replicas` gives the site, the target and the folder. */
export interface PointRef {
  /** Its UUID. */
  readonly instance: string;
  readonly id: string;
}

export interface DiskPart {
  /** Its index among the instance's disks, which include the state disks. */
  readonly disk: number;
  readonly offset_mib: number;
  readonly length_mib: number;
}

export interface StoredPoint {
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

export interface AcceptedPoint {
  readonly size_bytes: number;
  /** As the other site has sent them, so they are untrusted. */
  readonly settings: InstanceBackup;
  /** `replica.compact` should follow the load. */
  readonly compact: boolean;
  /** The sender waits for the outcome, and its guest was in this state. */
  readonly awaited?: 'running' | 'stopped';
}

const on_disks = { lease: true, writes: true, abortable: true, attempt_minutes: 60 } as const;
const without_disks = { lease: false, abortable: true, attempt_minutes: 60 } as const;

export const replica_verbs = {
  /**
   * Sends a new point to the other site. `wait` says why that site was still not ready after `wait_s`. With
   * `urgent`, that site postpones its compaction, because a switch may follow. With `patient`, it outlasts
   * short outages.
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
   * Shortens the chains of the applied point. If the disks turn out to differ from it, nothing changes and
   * `intact` is false.
   */
  'replica.compact': verb<PointRef, { intact: boolean }>(on_disks),
  /** Compares a part of the node's own replica with the checksums of the applied point. */
  'replica.verify': verb<PointRef & DiskPart, { differing_bytes: number }>(on_disks),
  /** Saves the disks of a standby as a new point. */
  'replica.seed': verb<{ instance: string }, StoredPoint>(on_disks),
  /**
   * Deletes these points, and the files of abandoned transfers. It refuses the applied and the newest point.
   * With `removed`, they have expired because their instance was removed, and that must still hold.
   */
  'replica.prune': verb<{ instance: string; ids: readonly string[]; removed?: true }>({
    lease: false,
    abortable: true,
  }),
};
