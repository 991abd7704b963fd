/** Finds the storage pools of one node, without reading the disks of other nodes. */

import { cluster_key } from '../keys.ts';
import { type Kept, keep } from '../memoize.ts';
import type { Disk } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { configuredPools, isOnNode, type Pool, poolOnNode } from './pools.ts';

type Reader = Pick<TableReader, 'get' | 'find'>;

export function disksOnNode(state: Reader, node_uuid: string): readonly Disk[] {
  const owned = state
    .find('instances', `owner ${node_uuid}`)
    .flatMap(({ disks, forthcoming }) => (forthcoming ? [] : disks));
  return [
    ...new Set([
      ...owned.flatMap((uuid) => state.get('disks', uuid) ?? []),
      ...state.find('disks', `copy ${node_uuid}`),
      ...state.find('disks', `detached ${node_uuid}`),
    ]),
  ];
}

const known = new WeakMap<object, Kept<readonly Pool[]>>();

/** Returns the default, named and implied pools of a node. A node that cannot run guests has none. */
export function nodePools(state: Reader, node_uuid: string): readonly Pool[] {
  const [cluster, node] = [state.get('cluster', cluster_key), state.get('nodes', node_uuid)];
  if (cluster === undefined || !node?.vm_capable) return [];
  const inputs = [
    cluster,
    state.get('groups', node.group),
    state.find('instances', `owner ${node_uuid}`),
    state.find('disks', `copy ${node_uuid}`),
    state.find('disks', `detached ${node_uuid}`),
  ];
  const kept = keep(known.get(node), inputs, () => {
    const implied = [
      ...cluster.enabled_disk_templates.map((dev_type) => ({ dev_type })),
      ...disksOnNode(state, node_uuid),
    ]
      .flatMap((disk) => poolOnNode(state, disk, node_uuid) ?? [])
      .filter(({ origin, location }) => origin === 'implied' && location !== '');
    return [
      ...configuredPools(cluster).filter((pool) => isOnNode(pool, node_uuid)),
      ...new Map(implied.map((pool) => [pool.name, pool])).values(),
    ];
  });
  known.set(node, kept);
  return kept.value;
}
