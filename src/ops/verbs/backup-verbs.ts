/**
 * The remote calls (verbs) with which jobs have a node access a backup target, which is a directory or an S3
 * bucket. They are implemented in src/node/local/backups.
 */

import type { Retention } from '../../config/backups/backup-schedule.ts';
import type { BackupTarget } from '../../config/backups/backups.ts';
import type { GuestSettings } from '../../config/sites/guest-settings.ts';
import type { BackupEntry } from '../../drivers/backup-store/types.ts';
import type { InstanceBackup } from './export-verbs.ts';
import { verb } from './verb.ts';

/** The size of the largest disk that a backup's manifest may describe. */
export const max_backup_disk_mib = 64 << 20;

/** The backups of one instance in one target. */
export interface SeriesRef {
  readonly target: string;
  /** The name of the instance that was backed up, which may no longer exist. */
  readonly name: string;
  /**
   * The identity of the instance whose backups may be read or deleted (config/backups/backup-owner.ts). If
   * undefined, the backups of any instance under this name may be.
   */
  readonly owner?: string;
  /**
   * The UUID of the project (tenant) if the job runs on its behalf. Only that project's backups are then
   * listed or found.
   */
  readonly project?: string;
  /** True if the retention rules, and not a person, chose the backups to delete. */
  readonly pruning?: true;
  /** When pruning: the other names under which the instance has backups. */
  readonly other_names?: readonly string[];
}

export interface BackupRef extends SeriesRef {
  readonly id: string;
}

export type CreatedBackup = Pick<
  BackupEntry,
  'id' | 'time' | 'kind' | 'size_bytes' | 'full_reason' | 'doubt'
> & {
  /**
   * Why an incremental backup compared checksums, or null if it used bitmaps. Earlier releases do not say.
   */
  readonly compare_reason?: string | null;
};

/** Why the result could not be written to the target; null if it was. */
type Recorded = { not_recorded: string | null };

/** A backup in a target. */
export interface StoredBackup extends Pick<BackupEntry, 'doubt'> {
  readonly id: string;
  readonly settings: InstanceBackup;
  /**
   * The guest's effective settings. Only backups that another cluster has sent for disaster recovery have
   * them.
   */
  readonly guest?: GuestSettings;
  /** True if this cluster created the backup, and can therefore read its private OS parameters. */
  readonly same_cluster: boolean;
  /** The identity of its instance. Agents of earlier releases do not report it. */
  readonly owner?: string;
  /** The UUID that its instance had. Release 0.3.0 and older do not report it. */
  readonly instance_uuid?: string;
  /** The UUID of the project that its instance belonged to. */
  readonly project?: string;
  /** True if the instance has a later backup that does not belong to `project`. */
  readonly left_project?: true;
  /** The tags in the instance's newest backup. Agents of earlier releases do not report them. */
  readonly latest_tags?: readonly string[];
  /**
   * The UUIDs of the disks that are not in the backup, because the guest would only have got them at its next
   * start.
   */
  readonly pending_disks?: readonly string[];
  /** For each disk, the names of the parameters that it had only inherited from its cluster or node group. */
  readonly inherited_params?: readonly (readonly string[])[];
}

export const backup_verbs = {
  /**
   * Fails unless this node can use a new target. `create` marks the target, `check` must find the marker, and
   * `undo` removes the marker if it was written with this `token`.
   */
  'backup.probe': verb<
    { target: Omit<BackupTarget, 'ctime'>; mode: 'create' | 'check' | 'undo' | 'encrypt'; token: string },
    /** `read_only` says why this cluster cannot write backups to the target. */
    { read_only: string } | null
  >({ lease: false }),
  /** Makes this cluster the only owner of the target. It needs feature level 4. */
  'backup.take-over': verb<{ target: string }>({ lease: false }),
  /**
   * Saves the cluster's configuration, reads it back, and then deletes the expired ones. It needs feature
   * level 4.
   */
  'backup.config': verb<
    { target: string; retention: { keep: Retention; timezone: string } | null },
    { id: string; pruned: number }
  >({ lease: false, abortable: true }),
  /**
   * Lists the backups under a name, oldest first. They may belong to different instances that had this name.
   */
  'backup.list': verb<SeriesRef, readonly BackupEntry[]>({ lease: false, read_only: true }),
  'backup.create': verb<SeriesRef & { instance: string; full: boolean }, CreatedBackup>({
    lease: true,
    writes: true,
    abortable: true,
    attempt_minutes: 60,
  }),
  /**
   * Reads every file that the backup needs. A failure is always recorded in the target, and a success with
   * `record`. With `record`, the checksum files are read too. A restore does not need them, so their damage
   * is only reported.
   */
  'backup.verify': verb<
    BackupRef & { record: boolean },
    Recorded & { damaged_checksums?: readonly string[] }
  >({
    lease: false,
    abortable: true,
    attempt_minutes: 60,
  }),
  /** Writes the backup to the disks of an instance of this node whose guest is not running. */
  'backup.load': verb<
    BackupRef & { instance: string; new_disks: boolean; disk_map?: Readonly<Record<string, string>> }
  >({
    lease: true,
    writes: true,
    abortable: true,
    attempt_minutes: 60,
  }),
  /**
   * Fails unless the guest, a restored copy of the backup, writes to a disk in time. The result is recorded
   * in the target.
   */
  'backup.await-boot': verb<BackupRef & { instance: string; timeout_s: number }, Recorded>({
    lease: false,
    abortable: true,
    attempt_minutes: 60,
  }),
  /** Deletes backups. An ID that does not exist is not an error. `skipped` says why nothing was pruned. */
  'backup.delete': verb<SeriesRef & { ids: readonly string[] }, { freed_bytes: number; skipped?: string }>({
    lease: false,
  }),
  /** Finds a backup, and fails unless it has all of its files. An `id` of null means the newest backup. */
  'backup.find': verb<SeriesRef & { id: string | null }, StoredBackup>({
    lease: false,
    abortable: true,
    read_only: true,
  }),
};
