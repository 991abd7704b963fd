/** The commands that add, change and remove named storage pools. None of them affects any data. */

import { invalidParameter } from '../../errors/error-info.ts';
import * as is from '../field-schemas.ts';
import { cluster_key } from '../keys.ts';
import type { Cluster } from '../model.ts';
import { command, type Obstacle } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { poolContents, readerOf } from './pool-contents.ts';
import { checkPoolLocation, overlapText, placeOfPool, placesOverlap, reservedPlaces } from './pool-places.ts';
import { max_pools, namedPool } from './pool-schemas.ts';
import { allPools, configuredPools, isOnNode } from './pools.ts';

type NamedPool = NonNullable<Cluster['storage_pools']>[number];

const namedPools = (draft: Draft): readonly NamedPool[] => draft.cluster().storage_pools ?? [];

function putPools(draft: Draft, storage_pools: readonly NamedPool[], time: number): void {
  const { storage_pools: _, ...rest } = draft.cluster();
  draft.put(
    'cluster',
    cluster_key,
    touched(storage_pools.length > 0 ? { ...rest, storage_pools } : rest, time),
  );
}

function needNamed(draft: Draft, name: string): NamedPool {
  const pool = namedPools(draft).find((each) => each.name === name);
  if (pool !== undefined) return pool;
  const origin = allPools(readerOf(draft)).find((each) => each.name === name)?.origin;
  if (origin === undefined) return refuse('not-found', `there is no storage pool ${shown(name)}`);
  const why =
    origin === 'default'
      ? "follows from the cluster's settings; see skein cluster modify"
      : 'is listed only while disks or disk parameters use it';
  return refuse('invalid', `storage pool ${name} cannot be changed or removed, because it ${why}`);
}

function checkNodes(draft: Draft, pool: NamedPool): void {
  if (pool.nodes === null) return;
  for (const node of pool.nodes) draft.node(node);
  for (const { what, nodes } of poolContents(readerOf(draft), pool)) {
    const [left_out] = nodes
      .filter((node) => !isOnNode(pool, node))
      .flatMap((node) => draft.get('nodes', node) ?? []);
    if (left_out !== undefined)
      refuse(
        'in-use',
        `storage pool ${pool.name} must include node ${left_out.name}, where it holds ${what}`,
        invalidParameter('nodes'),
      );
  }
}

/** The parameter `pool` of an `rbd` disk takes our names and those of Ceph, so no name may mean two pools. */
function checkCephName(draft: Draft, { name, location }: NamedPool): void {
  for (const other of allPools(readerOf(draft))) {
    if (other.kind !== 'ceph' || other.location === location) continue;
    if (other.location === name || other.name === location)
      refuse(
        'exists',
        `pool=${other.location === name ? name : location} would be ambiguous, because it already means the Ceph pool ${other.location}; choose another name`,
      );
  }
}

export const commands = {
  'pool-add': command({
    level: 6,
    fields: { pool: namedPool },
    apply(draft, { pool, time }): void {
      const [cluster, pools] = [draft.cluster(), namedPools(draft)];
      if (pools.some(({ name }) => name === pool.name))
        refuse('exists', `storage pool ${pool.name} already exists`);
      if (pools.length >= max_pools)
        refuse('full', `the limit of ${max_pools} storage pools is reached; remove some first`);
      const wrong = checkPoolLocation(pool);
      if (wrong !== null) refuse('invalid', wrong, invalidParameter('location'));
      for (const used of [
        ...configuredPools(cluster).map(placeOfPool),
        ...reservedPlaces(cluster, draft.values('backup_targets')),
      ])
        if (placesOverlap(pool, used))
          refuse('invalid', overlapText(pool.location, used), invalidParameter('location'));
      if (pool.kind === 'ceph') checkCephName(draft, pool);
      putPools(draft, [...pools, pool], time);
      checkNodes(draft, pool);
    },
  }),
  'pool-set': command({
    level: 6,
    fields: { name: is.name, nodes: namedPool.shape.nodes },
    apply(draft, { name, nodes, time }): void {
      const pool = { ...needNamed(draft, name), nodes };
      checkNodes(draft, pool);
      putPools(
        draft,
        namedPools(draft).map((each) => (each.name === name ? pool : each)),
        time,
      );
    },
  }),
  'pool-remove': command({
    level: 6,
    fields: { name: is.name },
    apply(draft, { name, time }): void {
      for (const { what } of poolContents(readerOf(draft), needNamed(draft, name)))
        refuse(
          'in-use',
          `storage pool ${name} cannot be removed, because it holds ${what}; see skein storage pool drain`,
        );
      putPools(
        draft,
        namedPools(draft).filter((each) => each.name !== name),
        time,
      );
    },
  }),
  /** Records that a node has seen the marker of a default pool, which it needs from now on. */
  'pool-marked': command({
    level: 6,
    fields: { node: is.id, name: is.name, location: is.text },
    apply(draft, { node, name, location }): void {
      draft.node(node);
      draft.put('pool_markers', node, {
        locations: { ...draft.get('pool_markers', node)?.locations, [name]: location },
      });
    },
  }),
};

/** Takes a node out of all pools. A host that joins again has a new UUID, which is its `successor`. */
export function leavePools(draft: Draft, node: string, successor: string | null, time: number): void {
  if (draft.get('pool_markers', node) !== undefined) draft.delete('pool_markers', node);
  if (!namedPools(draft).some(({ nodes }) => nodes?.includes(node))) return;
  const pools = namedPools(draft).map((pool) => ({
    ...pool,
    nodes: pool.nodes?.flatMap((each) => (each === node ? (successor ?? []) : each)) ?? null,
  }));
  putPools(draft, pools, time);
}

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  if (level < 6 && namedPools(draft).length > 0) yield [11, 'named storage pools; remove them first'];
}
