import type { PoolKind } from '../../src/config/storage/pool-kinds.ts';
import { type Action, positional } from '../actions/action.ts';
import { optionsOf } from '../backups/command-options.ts';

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

export interface NewPool {
  readonly name: string;
  readonly kind: PoolKind;
  readonly location: string;
  /** Empty for all nodes. */
  readonly nodes: readonly string[];
}

export function addPool({ name, kind, location, nodes }: NewPool): Action {
  const only = nodes.length > 0 ? { nodes } : {};
  return {
    title: 'Add a storage pool',
    verb: 'Add',
    text: 'The storage must already exist on each node of the pool.',
    commands: [['storage', 'pool', 'add', `--${kind}`, location, ...optionsOf(only), ...positional(name)]],
    jobs: [[{ OP_ID: 'OP_POOL_ADD', pool_name: name, kind, location, ...only }]],
  };
}

export const removePool = (pool_name: string): Action => ({
  title: `Remove pool ${pool_name}`,
  verb: 'Remove',
  text: 'The pool is removed from all its nodes and projects. This deletes no data, and is refused while the pool holds anything.',
  commands: [['storage', 'pool', 'remove', pool_name]],
  jobs: [[{ OP_ID: 'OP_POOL_REMOVE', pool_name }]],
});
