/** What nodes do for snapshots and clones. It is implemented in src/node/snapshots. */

import type { Snapshot } from '../../../config/model.ts';
import type { SnapshotVolume } from '../../../config/snapshots/snapshot-schemas.ts';

export interface SnapshotVerbs {
  /** Whether the storage can take its own snapshots of all of these disks at one instant. It changes nothing. */
  'snapshot.method': {
    args: { instance: string; volumes: readonly SnapshotVolume[] };
    result: { method: Snapshot['method'] };
  };
  /** Writes the volumes on the primary node. A repeated call starts again, so that all disks are from one instant. */
  'snapshot.take': {
    args: { snapshot: string; freeze: boolean };
    result: Required<Pick<Snapshot, 'consistency' | 'paused_ms'>>;
  };
  /** `missing` is the path of a volume that this node does not have; null if it has all of them. */
  'snapshot.find': { args: { snapshot: string }; result: { missing: string | null } };
  'snapshot.copy': { args: { snapshot: string; from: string }; result: null };
  /** Writes each volume to the disk at the same position in `disks`. The node `from` reads the volumes. */
  'snapshot.restore': {
    args: { snapshot: string; from: string; instance: string; disks: readonly string[] };
    result: null;
  };
  /** Writes each disk of `source`, an instance of this node, to the disk at the same position in `disks`. */
  'instance.clone': {
    args: { source: string; instance: string; disks: readonly string[]; freeze: boolean };
    result: null;
  };
}
