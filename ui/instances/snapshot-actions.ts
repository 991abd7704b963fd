/** Builds the actions for snapshots. */
import { type Action, positional } from '../actions/action.ts';
import { dateTime } from '../format.ts';

export const createSnapshotAction = (
  instance_name: string,
  snapshot_name: string,
  description: string,
): Action => ({
  title: `Take a snapshot of ${instance_name}`,
  verb: 'Take snapshot',
  text: 'A snapshot saves the disks, but not the memory. It is kept on the same storage, so it is not a backup.',
  commands: [
    [
      'snapshot',
      'create',
      ...(description ? ['--description', description] : []),
      ...positional(instance_name, ...(snapshot_name ? [snapshot_name] : [])),
    ],
  ],
  jobs: [
    [
      {
        OP_ID: 'OP_SNAPSHOT_CREATE',
        instance_name,
        freeze: true,
        ...(snapshot_name && { snapshot_name }),
        ...(description && { description }),
      },
    ],
  ],
});

export const rollbackAction = (instance_name: string, snapshot_name: string, ctime: number): Action => ({
  title: `Roll ${instance_name} back to ${snapshot_name}`,
  verb: 'Roll back',
  loses: [`Everything that was written to the disks of ${instance_name} since ${dateTime(ctime)}`],
  confirm: instance_name,
  commands: [['snapshot', 'rollback', instance_name, snapshot_name]],
  jobs: [[{ OP_ID: 'OP_SNAPSHOT_ROLLBACK', instance_name, snapshot_name }]],
});

export const removeSnapshotAction = (instance_name: string, snapshot_name: string): Action => ({
  title: `Remove the snapshot ${snapshot_name}`,
  verb: 'Remove',
  loses: [`The snapshot ${snapshot_name} of ${instance_name}`],
  commands: [['snapshot', 'remove', instance_name, snapshot_name]],
  jobs: [[{ OP_ID: 'OP_SNAPSHOT_REMOVE', instance_name, snapshot_name }]],
});
