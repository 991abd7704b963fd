/**
 * The remote calls (verbs) with which jobs have a node work on snapshots and clones. They are implemented in
 * src/node/local/snapshots.
 */

import type { Snapshot } from '../../config/model.ts';
import type { SnapshotVolume } from '../../config/snapshots/snapshot-schemas.ts';
import { verb } from './verb.ts';

export const snapshot_verbs = {
  /**
   * Whether the storage can take its own snapshots of all of these disks at one instant. It changes nothing.
   */
  'snapshot.method': verb<
    { instance: string; volumes: readonly SnapshotVolume[] },
    { method: Snapshot['method'] }
  >({ lease: false }),
  /**
   * Writes the volumes on the primary node. A repeated call starts again, so that all disks are from one
   * instant.
   */
  'snapshot.take': verb<
    { snapshot: string; freeze: boolean },
    Required<Pick<Snapshot, 'consistency' | 'paused_ms'>>
  >({ lease: true, writes: true, abortable: true }),
  /** `missing` is the path of a volume that this node does not have; null if it has all of them. */
  'snapshot.find': verb<{ snapshot: string }, { missing: string | null }>({ lease: false }),
  /** With `optional`, it fails as soon as the copy stalls. Nodes of release 0.2.0 ignore that. */
  'snapshot.copy': verb<{ snapshot: string; from: string; optional?: true }>({
    lease: false,
    abortable: true,
  }),
  /**
   * Writes each volume to the disk at the same position in `disks`, unless that is ''. The node `from` reads
   * the volumes.
   */
  'snapshot.restore': verb<{ snapshot: string; from: string; instance: string; disks: readonly string[] }>({
    lease: true,
    writes: true,
    abortable: true,
  }),
  /** Writes each disk of `source`, an instance of this node, to the disk at the same position in `disks`. */
  'instance.clone': verb<{ source: string; instance: string; disks: readonly string[]; freeze: boolean }>({
    lease: true,
    writes: true,
    abortable: true,
  }),
};
