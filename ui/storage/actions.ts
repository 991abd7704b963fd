import type { PoolKind } from '../../src/config/storage/pool-kinds.ts';
import { type Action, positional } from '../actions/action.ts';
import { optionsOf } from '../backups/command-options.ts';

/** @param node the new secondary node, or empty if the cluster should choose */
export function replaceReplica(name: string, secondary: string | undefined, node = ''): Action {
  const is_in_place = node === secondary;
  const [options, params] = is_in_place
    ? [['--on-secondary'], { mode: 'replace_on_secondary' }]
    : [node ? ['-n', node] : [], { mode: 'replace_new_secondary', ...(node && { remote_node: node }) }];
  return {
    title: `Move the secondary replica of ${name}`,
    verb: is_in_place || secondary === undefined ? 'Rebuild' : 'Move',
    text: `The disks are copied from the primary node to a new replica${secondary ? `, which replaces the one on ${secondary}` : ''}. The instance cannot fail over until the copy is in sync.`,
    commands: [['instance', 'replace-disks', ...options, name]],
    jobs: [[{ OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name: name, ...params }]],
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
  text: 'The pool is removed from all its nodes and projects. This deletes no data.',
  commands: [['storage', 'pool', 'remove', pool_name]],
  jobs: [[{ OP_ID: 'OP_POOL_REMOVE', pool_name }]],
});
