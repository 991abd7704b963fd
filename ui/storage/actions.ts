import type { Action } from '../actions/action.ts';

export function replaceReplica(name: string, secondary: string | undefined): Action {
  return {
    title: `Rebuild the replica of ${name}`,
    verb: 'Rebuild',
    text: 'The disks are copied from the primary node to a new secondary node. The instance cannot fail over until the copy is in sync.',
    ...(secondary !== undefined && { loses: [`The out-of-date replica on ${secondary}`] }),
    commands: [['instance', 'replace-disks', name]],
    jobs: [[{ OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name: name, mode: 'replace_new_secondary' }]],
  };
}
