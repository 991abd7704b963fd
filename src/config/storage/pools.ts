/**
 * Lists the storage pools of a cluster, and finds the pool of a disk. There are three origins of pools: an
 * administrator has added one, the cluster's settings imply a default pool, or a disk or a node group names
 * other storage in its parameters. The last two are computed, so an upgrade stores and moves nothing.
 */
import { poolLocation, templateOf, volumeTemplate } from '../disk-templates.ts';
import { cluster_key } from '../keys.ts';
import type { Cluster, Disk, NodeGroup, Params } from '../model.ts';
import { fillDiskParams } from '../params.ts';
import type { TableReader } from '../store/table-reader.ts';
import { kindServes, type PoolKind, pool_kind_names, pool_kinds } from './pool-kinds.ts';

export interface PoolPlace {
  readonly kind: PoolKind;
  /** A path, a volume group, VG/POOL for a thin pool, or the name of a pool in Ceph. */
  readonly location: string;
}

export interface Pool extends PoolPlace {
  readonly name: string;
  readonly origin: 'named' | 'default' | 'implied';
  /** The UUIDs of the nodes that have the pool, or null for all nodes. */
  readonly nodes: readonly string[] | null;
  /** Only named pools have a UUID. */
  readonly uuid?: string;
}

/** A disk or a volume of a snapshot. One that is only requested has no `logical_id` yet. */
export type PooledDisk = Pick<Disk, 'dev_type' | 'params'> & Partial<Pick<Disk, 'logical_id'>>;

type Group = Pick<NodeGroup, 'diskparams'> | undefined;

export const isSamePlace = (a: PoolPlace, b: PoolPlace): boolean =>
  a.kind === b.kind && a.location === b.location;

export const isOnNode = ({ nodes }: Pick<Pool, 'nodes'>, node_uuid: string): boolean =>
  nodes === null || nodes.includes(node_uuid);

/** Returns where the disk's volumes are, according to its ID and the parameters other than a pool's name. */
function placeOf(cluster: Cluster, disk: PooledDisk, group: Group): PoolPlace | undefined {
  const { dev_type, logical_id } = disk;
  const params = { ...fillDiskParams(cluster, group, dev_type), ...disk.params };
  const { on_lvm, uses_drbd } = templateOf(dev_type);
  const planned = params['storage'] === 'lvm' ? (on_lvm ?? dev_type) : dev_type;
  const volumes = logical_id ? volumeTemplate(dev_type, logical_id) : planned;
  const kind = pool_kind_names.find((each) => pool_kinds[each].serves === templateOf(volumes).pool);
  if (kind === undefined) return undefined;
  const usual = poolLocation(cluster, volumes);
  if (kind === 'ceph') return { kind, location: String(params['pool']) };
  if (kind === 'vg') {
    const vg = String((!uses_drbd && logical_id?.[0]) || params['vg'] || usual);
    const thin = kindServes('thin', dev_type) && params['thin-pool'];
    return thin ? { kind: 'thin', location: `${vg}/${thin}` } : { kind, location: vg };
  }
  const path = String(logical_id?.[1]);
  const named = cluster.storage_pools?.find(
    (pool) => pool.kind === kind && path.startsWith(`${pool.location}/`),
  );
  return { kind, location: named?.location ?? usual };
}

const configured = new WeakMap<Cluster, readonly Pool[]>();

/** Returns the default pools of the enabled disk templates, followed by the named pools. */
export function configuredPools(cluster: Cluster): readonly Pool[] {
  const known = configured.get(cluster);
  if (known !== undefined) return known;
  const named = (cluster.storage_pools ?? []).map((pool): Pool => ({ ...pool, origin: 'named' }));
  const places = cluster.enabled_disk_templates.flatMap((dev_type) =>
    [{ storage: 'file', 'thin-pool': '' }, {}].flatMap(
      (params) => placeOf(cluster, { dev_type, params }, undefined) ?? [],
    ),
  );
  const defaults = pool_kind_names.flatMap((kind): Pool[] => {
    const place = places.find((each) => each.kind === kind && each.location !== '');
    if (place === undefined || named.some((pool) => isSamePlace(pool, place))) return [];
    return [{ ...place, name: `default-${kind}`, origin: 'default', nodes: null }];
  });
  const pools = [...defaults, ...named];
  configured.set(cluster, pools);
  return pools;
}

/**
 * Returns the pool that a disk is in or would be created in. Returns undefined if its template has no pools.
 * @param group The group of the disk's node, whose disk parameters may name other storage.
 */
export function poolOfDisk(cluster: Cluster, disk: PooledDisk, group?: Group): Pool | undefined {
  const pools = configuredPools(cluster);
  const wanted = disk.logical_id === undefined && pools.find(({ name }) => name === disk.params?.['pool']);
  if (wanted && kindServes(wanted.kind, disk.dev_type)) return wanted;
  const place = placeOf(cluster, disk, group);
  if (place === undefined) return undefined;
  const name = [place.kind, ...place.location.split('/').filter(Boolean)].join('.');
  return pools.find((pool) => isSamePlace(pool, place)) ?? { ...place, name, origin: 'implied', nodes: null };
}

/** Whether the node has the pools of all these disks. */
export function hasPoolsOf(cluster: Cluster, node_uuid: string, disks: readonly PooledDisk[]): boolean {
  if (!cluster.storage_pools?.some((pool) => !isOnNode(pool, node_uuid))) return true;
  return disks.every((disk) => isOnNode(poolOfDisk(cluster, disk) ?? { nodes: null }, node_uuid));
}

/** Like {@link poolOfDisk}, for a disk or a volume of a snapshot on this node. */
export function poolOnNode(
  state: Pick<TableReader, 'get'>,
  disk: PooledDisk,
  node_uuid: string,
): Pool | undefined {
  const cluster = state.get('cluster', cluster_key);
  const group = state.get('groups', state.get('nodes', node_uuid)?.group ?? '');
  return cluster && poolOfDisk(cluster, disk, group);
}

/**
 * Returns all pools, including the implied ones, whose `nodes` are those that are known to use them. It reads
 * every disk.
 */
export function allPools(state: Pick<TableReader, 'get' | 'list'>): readonly Pool[] {
  const cluster = state.get('cluster', cluster_key);
  if (cluster === undefined) return [];
  const implied = new Map<string, { readonly pool: Pool; readonly nodes: Set<string> }>();
  const note = (disk: PooledDisk, nodes: readonly string[]): void => {
    const pool = poolOnNode(state, disk, nodes[0] ?? '');
    if (pool?.origin !== 'implied' || pool.location === '') return;
    if (!implied.has(pool.name)) implied.set(pool.name, { pool, nodes: new Set() });
    for (const node of nodes) implied.get(pool.name)!.nodes.add(node);
  };
  for (const { uuid } of state.list('nodes'))
    for (const dev_type of cluster.enabled_disk_templates) note({ dev_type }, [uuid]);
  for (const disk of state.list('disks')) {
    const node = state.get('instances', disk.instance)?.owner.node ?? disk.detached?.node;
    note(disk, disk.mirror?.nodes ?? (node ? [node] : []));
  }
  const found = [...implied.values()].map(({ pool, nodes }) => ({ ...pool, nodes: [...nodes].sort() }));
  return [...configuredPools(cluster), ...found.sort((a, b) => (a.name < b.name ? -1 : 1))];
}

/** The disk parameters that say which pool a disk is in. */
export const pool_params: readonly string[] = ['pool', 'vg', 'thin-pool', 'storage'];

/**
 * Returns the own parameters that put a disk of the template into the pool, in place of those that said
 * otherwise. Only a named pool's name is stored, so that older releases can use the disks of the others.
 */
export function paramsInPool(pool: Pool, template: string, own: Params = {}): Params {
  const { params, own_params, on_lvm, pool: usual } = templateOf(template);
  const { serves, params: paramsAt } = pool_kinds[pool.kind];
  const selecting = Object.entries(paramsAt(pool.location));
  return {
    ...Object.fromEntries(Object.entries(own).filter(([key]) => !pool_params.includes(key))),
    ...(pool.origin === 'named' && { pool: pool.name }),
    ...Object.fromEntries(selecting.filter(([key]) => Object.hasOwn({ ...params, ...own_params }, key))),
    ...(on_lvm !== undefined && { storage: serves === usual ? 'file' : 'lvm' }),
  };
}
