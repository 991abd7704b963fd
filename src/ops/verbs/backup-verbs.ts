/** The verbs on backup targets. They are part of {@link NodeVerbs}, and are implemented in src/node/backups. */

import type { BackupTarget } from '../../config/backups/backups.ts';
import type { BackupEntry } from '../../drivers/backup-store/types.ts';

/** The backups of one instance in one target. */
export interface SeriesRef {
  readonly target: string;
  /** Of the instance that was backed up, which may be gone. */
  readonly name: string;
  /** The identity of the instance whose backups may be read or deleted (config/backups/backup-owner.ts). Absent: those of any. */
  readonly owner?: string;
  /** Retention chooses what is deleted, and not a person. */
  readonly pruning?: true;
  /** When pruning: the other names under which the instance has backups. */
  readonly other_names?: readonly string[];
}

export interface BackupRef extends SeriesRef {
  readonly id: string;
}

export type CreatedBackup = Pick<BackupEntry, 'id' | 'time' | 'kind' | 'size_bytes' | 'full_reason'>;

/** Why the result could not be written to the target; null if it was. */
type Recorded = { not_recorded: string | null };

export interface BackupVerbs {
  /**
   * Fails unless this node can use a new target. `create` marks the target, `check` must find the marker, and `undo` removes
   * the marker if it was written with this `token`.
   */
  'backup.probe': {
    args: { target: Omit<BackupTarget, 'ctime'>; mode: 'create' | 'check' | 'undo'; token: string };
    /** `read_only` says why this cluster cannot back up to it. */
    result: { read_only: string } | null;
  };
  /** Makes this cluster the only owner of the target. It needs feature level 4. */
  'backup.take-over': { args: { target: string }; result: null };
  /** Oldest first, whichever instance they belong to. */
  'backup.list': { args: SeriesRef; result: readonly BackupEntry[] };
  'backup.create': { args: SeriesRef & { instance: string; full: boolean }; result: CreatedBackup };
  /** Reads every file that the backup needs. A failure is always recorded in the target, and a success with `record`. */
  'backup.verify': { args: BackupRef & { record: boolean }; result: Recorded };
  /** Writes the backup to the disks of an instance of this node whose guest is not running. */
  'backup.load': { args: BackupRef & { instance: string; new_disks: boolean }; result: null };
  /** Fails unless the guest, a restored copy of the backup, writes to a disk in time. The result is recorded in the target. */
  'backup.await-boot': { args: BackupRef & { instance: string; timeout_s: number }; result: Recorded };
  /** An id that does not exist is no error. `skipped` says why nothing was pruned. */
  'backup.delete': {
    args: SeriesRef & { ids: readonly string[] };
    result: { freed_bytes: number; skipped?: string };
  };
}
