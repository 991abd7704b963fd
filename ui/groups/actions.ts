/** Builds the actions for node groups. */
import { type Action, positional } from '../actions/action.ts';

export const addGroup = (group_name: string, alloc_policy: string): Action => ({
  title: 'Add a node group',
  verb: 'Add',
  text: 'An instance keeps its replicas within one group, and fails over within it.',
  commands: [['group', 'add', '--alloc-policy', alloc_policy, ...positional(group_name)]],
  jobs: [[{ OP_ID: 'OP_GROUP_ADD', group_name, alloc_policy }]],
});

export const renameGroup = (group_name: string, new_name: string): Action => ({
  title: `Rename ${group_name}`,
  verb: 'Rename',
  commands: [['group', 'rename', ...positional(group_name, new_name)]],
  jobs: [[{ OP_ID: 'OP_GROUP_RENAME', group_name, new_name }]],
});

export const setGroupPolicy = (group_name: string, alloc_policy: string): Action => ({
  title: `Change the placement in ${group_name}`,
  verb: 'Save',
  commands: [['group', 'modify', '--alloc-policy', alloc_policy, group_name]],
  jobs: [[{ OP_ID: 'OP_GROUP_SET_PARAMS', group_name, alloc_policy }]],
});

export const assignNodes = (group_name: string, nodes: readonly string[]): Action => ({
  title: `Move nodes into ${group_name}`,
  verb: 'Move',
  text: 'Their instances stay on them. Nodes that hold replicas of the same instance must move together, and a node that is alone in its group has nowhere to fail over to.',
  commands: [['group', 'assign-nodes', group_name, ...nodes]],
  jobs: [[{ OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name, nodes }]],
});

export const removeGroup = (group_name: string): Action => ({
  title: `Remove ${group_name}`,
  verb: 'Remove',
  commands: [['group', 'remove', group_name]],
  jobs: [[{ OP_ID: 'OP_GROUP_REMOVE', group_name }]],
});
