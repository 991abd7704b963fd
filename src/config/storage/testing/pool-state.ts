/** Builds states with storage pools for tests. */

import type { State } from '../../api.ts';
import type { Command } from '../../commands.ts';
import { instanceAdd, now, stateWith, three_nodes } from '../../testing/fixtures.ts';
import type { LogicalId, Params } from '../../value-types.ts';
import type { PoolKind } from '../pool-kinds.ts';

export function addPool(
  name: string,
  kind: PoolKind,
  location: string,
  nodes: string[] | null = null,
): Command {
  return { type: 'pool-add', time: now, pool: { uuid: `pool-${name}`, name, kind, location, nodes } };
}

/** Adds an instance with one disk on node1. */
export function addWithDisk(
  name: string,
  template: string,
  logical_id: LogicalId,
  params?: Params,
): ReturnType<typeof instanceAdd> {
  const add = instanceAdd(name, template);
  return { ...add, disks: add.disks.map((disk) => ({ ...disk, logical_id, ...(params && { params }) })) };
}

export function poolState(...commands: readonly Command[]): State {
  const changes = {
    feature_level: 6,
    enabled_disk_templates: ['file', 'sharedfile', 'mirror', 'plain', 'rbd'],
    volume_group_name: 'xenvg',
  };
  return stateWith(...three_nodes, { type: 'cluster-set', time: now, changes }, ...commands);
}
