/** Builds the actions that create, verify, restore and delete backups. */
import { type Action, keyValues, positional } from '../actions/action.ts';
import { optionsOf } from '../backups/command-options.ts';
import { dateTime } from '../format.ts';

export interface BackupRef {
  readonly instance: string;
  readonly target: string;
  readonly id: string;
  readonly time: number;
  /** True if the backup belongs to another instance that had this name. */
  readonly other_instance?: boolean | undefined;
  /** The instance's former name, if the backup is stored under that name. */
  readonly former_name?: string | null | undefined;
}

const ownerParams = ({
  other_instance,
  former_name,
}: Pick<BackupRef, 'other_instance' | 'former_name'>): object => ({
  ...(other_instance && { other_instance }),
  ...(former_name && { former_name }),
});

export const createBackupAction = (instance_name: string, target: string, full: boolean): Action => ({
  title: `Back up ${instance_name}`,
  verb: 'Back up',
  text: 'The guest keeps running. If possible, only the changes since the last backup are copied.',
  commands: [['backup', 'create', '--target', target, ...(full ? ['--full'] : []), instance_name]],
  jobs: [[{ OP_ID: 'OP_BACKUP_CREATE', instance_name, target, ...(full && { full }) }]],
});

export const verifyBackupAction = ({
  instance,
  target,
  id,
  time,
  other_instance,
  former_name,
}: BackupRef): Action => ({
  title: `Verify the backup of ${dateTime(time)}`,
  verb: 'Verify',
  text: 'The data of the backup is read and compared with its checksums.',
  commands: [['backup', 'verify', '--target', target, instance, id]],
  jobs: [
    [
      {
        OP_ID: 'OP_BACKUP_VERIFY',
        instance_name: instance,
        target,
        id,
        ...ownerParams({ other_instance, former_name }),
      },
    ],
  ],
});

/** The options for restoring a backup. The CLI's options have the same names. */
export interface RestoreOptions {
  /** Only for a restore in place. */
  readonly disk_map?: Readonly<Record<string, string>>;
  readonly disk_template?: string;
  readonly pool?: string;
  readonly no_nics?: true;
  readonly new_addresses?: true;
  readonly default_storage?: true;
  readonly trust_settings?: true;
}

/** @param new_name is null to overwrite the disks of the instance */
export const restoreBackupAction = (
  { instance, target, id, time, other_instance, former_name }: BackupRef,
  new_name: string | null,
  { disk_map, ...options }: RestoreOptions = {},
): Action => ({
  title: `Restore the backup of ${dateTime(time)}`,
  verb: 'Restore',
  ...(other_instance && { text: `This backup belongs to another instance that had the name ${instance}.` }),
  ...(new_name === null && {
    loses: [
      other_instance
        ? `All data on the disks of ${instance}`
        : `Everything that was written to the disks of ${instance} since ${dateTime(time)}`,
    ],
    confirm: instance,
  }),
  commands: [
    [
      'backup',
      'restore',
      '--target',
      target,
      ...(new_name === null ? [] : ['--as', new_name]),
      ...(other_instance ? ['--other-instance'] : []),
      ...(disk_map ? ['--disk-map', keyValues(disk_map)] : []),
      ...optionsOf(options),
      ...positional(instance, id),
    ],
  ],
  jobs: [
    [
      {
        OP_ID: 'OP_BACKUP_RESTORE',
        instance_name: instance,
        target,
        id,
        ...ownerParams({ other_instance, former_name }),
        ...(new_name !== null && { new_name }),
        ...(disk_map && { disk_map }),
        ...options,
      },
    ],
  ],
});

export const deleteBackupAction = ({
  instance,
  target,
  id,
  time,
  other_instance,
  former_name,
}: BackupRef): Action => ({
  title: `Delete the backup of ${dateTime(time)}`,
  verb: 'Delete',
  text: 'Later backups remain usable.',
  loses: [
    `The backup ${id} of ${other_instance ? 'another instance that had the name ' : ''}${instance} in ${target}`,
  ],
  commands: [['backup', 'delete', '--target', target, instance, id]],
  jobs: [
    [
      {
        OP_ID: 'OP_BACKUP_DELETE',
        instance_name: instance,
        target,
        ids: [id],
        ...ownerParams({ other_instance, former_name }),
      },
    ],
  ],
});
