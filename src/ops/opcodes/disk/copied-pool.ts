/**
 * Chooses the storage pool for the copy of a disk, in a clone, a restore, an import or a standby. Only the
 * name of a pool is taken from the original. This cluster decides where that pool is.
 */
import type { StateView } from '../../../config/api.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Disk, Params } from '../../../config/model.ts';
import { hasPools, kindServes } from '../../../config/storage/pool-kinds.ts';
import {
  configuredPools,
  type PooledDisk,
  pool_params,
  poolOfDisk,
  poolOnNode,
} from '../../../config/storage/pools.ts';
import { isObject, name, nullable, type Param, shorten, wrongInput } from '../../params.ts';
import { clusterOf } from '../common/lookup.ts';
import { needPoolFor } from './requested-pool.ts';

export type PoolMap = Readonly<Record<string, string>>;

const pool_map: Param<PoolMap> = {
  expected: 'an object that maps the names of storage pools to those to use instead',
  required: true,
  schema: { type: 'object', additionalProperties: { type: 'string' } },
  read: (value) =>
    isObject(value) && Object.values(value).every((each) => name.read(each) !== undefined)
      ? (value as PoolMap)
      : undefined,
};

export const pool_choice_params = { pool: nullable(name), pool_map: nullable(pool_map) };

export interface PoolChoice {
  /** The pool for all disks that `pool_map` does not cover. */
  readonly pool?: string | null | undefined;
  readonly pool_map?: PoolMap | null | undefined;
  /** If true, a disk that neither of those covers goes to the default pool instead of keeping its own. */
  readonly default_storage?: boolean;
}

export interface OriginalDisk extends Pick<Disk, 'dev_type' | 'params'> {
  /** Undefined unless the disk is in a named pool. */
  readonly pool?: string | undefined;
}

export function namedPoolOf(state: StateView, disk: PooledDisk, node_uuid: string): string | undefined {
  const pool = poolOnNode(state, disk, node_uuid);
  return pool?.origin === 'named' ? pool.name : undefined;
}

/**
 * Returns the pool that the user has chosen. A disk outside the named pools is mapped as a default pool's.
 */
export function chosenPool(state: StateView, original: OriginalDisk, choice: PoolChoice): string | undefined {
  const former = original.pool ?? `default-${poolOfDisk(clusterOf(state), original)?.kind}`;
  return new Map(Object.entries(choice.pool_map ?? {})).get(former) ?? choice.pool ?? undefined;
}

/**
 * Refuses a mistyped name, with which a disk would stay in its pool unnoticed.
 * @param saved The disks of a backup, whose pools this cluster need not have.
 */
export function checkPoolMap(
  state: StateView,
  { pool_map: map }: PoolChoice,
  saved: readonly Pick<OriginalDisk, 'pool'>[] = [],
): void {
  const known = [
    ...configuredPools(clusterOf(state)).map((pool) => pool.name),
    ...saved.map(({ pool }) => pool),
  ];
  const unknown = Object.keys(map ?? {}).find(
    (from) => !known.includes(from) && !from.startsWith('default-'),
  );
  if (unknown !== undefined)
    throw wrongInput(
      `the storage pool ${shorten(unknown)} cannot be mapped, because none of the disks is in it`,
    );
}

/** The disks of a mirror may be both files and logical volumes only if they name their pools. */
function keptDefaultPool(state: StateView, original: OriginalDisk, template: string): string | undefined {
  const cluster = clusterOf(state);
  const may_differ = template === original.dev_type && original.params?.['storage'] !== undefined;
  if (!may_differ || !levelHas(cluster.feature_level, 'a mapping of storage pools')) return undefined;
  const pool = poolOfDisk(cluster, original);
  return pool?.origin === 'default' ? pool.name : undefined;
}

/**
 * Returns the name of the copy's pool, or undefined if its other parameters and the defaults decide.
 * @throws OpError if this cluster has no such pool for the template.
 */
export function poolOfCopy(
  state: StateView,
  original: OriginalDisk,
  template: string,
  choice: PoolChoice,
): string | undefined {
  const chosen = chosenPool(state, original, choice);
  if (chosen !== undefined) return needPoolFor(state, chosen, template).name;
  if (original.pool === undefined) return keptDefaultPool(state, original, template);
  if (choice.default_storage || !hasPools(template)) return undefined;
  const found = configuredPools(clusterOf(state)).find((pool) => pool.name === original.pool);
  if (found && kindServes(found.kind, template)) return found.name;
  // A user who asks for a template on another kind of storage expects the disk to leave its pool.
  if (found && template !== original.dev_type) return undefined;
  throw wrongInput(
    `this cluster has no storage pool ${shorten(original.pool)} for disk template ${template}; choose another with --pool NAME or --pool-map OLD=NEW`,
  );
}

/** Removes the parameters that say where a disk's volumes are. */
export const withoutPlace = (params: Params): Params =>
  Object.fromEntries(
    Object.entries(params).filter(([key]) => !pool_params.includes(key) && key !== 'metavg'),
  );

/** Returns `carried`, the parameters that the copy takes over, with the pool of {@link poolOfCopy}. */
export function paramsOfCopy(
  state: StateView,
  original: OriginalDisk,
  template: string,
  choice: PoolChoice,
  carried: Params,
): Params {
  const pool = poolOfCopy(state, original, template, choice);
  if (pool !== undefined) return { ...withoutPlace(carried), pool };
  if (original.pool !== undefined) return withoutPlace(carried);
  // The `pool` of an `rbd` disk is a name in Ceph, which means nothing to another template.
  const { pool: _in_ceph, ...others } = carried;
  return template === original.dev_type ? carried : others;
}

/** Whether a request for a disk says where to put it. */
export const namesPlace = (params: Params = {}): boolean => pool_params.some((key) => key in params);
