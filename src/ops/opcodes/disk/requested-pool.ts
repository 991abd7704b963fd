/** Resolves the disk parameter `pool` of a new disk. */
import type { StateView } from '../../../config/api.ts';
import { poolOf } from '../../../config/disk-templates.ts';
import type { Params } from '../../../config/model.ts';
import { hasPools, kindServes, pool_kinds } from '../../../config/storage/pool-kinds.ts';
import {
  allPools,
  configuredPools,
  isOnNode,
  type Pool,
  paramsInPool,
  pool_params,
} from '../../../config/storage/pools.ts';
import { shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { clusterOf, needNode } from '../common/lookup.ts';

/** Returns the pool with this name, and refuses one that cannot hold disks of the template. */
export function needPoolFor(state: StateView, name: string, template: string): Pool {
  const pools = configuredPools(clusterOf(state));
  const pool = pools.find((each) => each.name === name);
  if (pool !== undefined && kindServes(pool.kind, template)) return pool;
  const others = pools.filter(({ kind }) => kindServes(kind, template)).map((each) => each.name);
  const choices =
    others.length > 0 ? `; the pools for disk template ${template} are ${others.join(', ')}` : '';
  if (pool !== undefined)
    throw wrongInput(
      `storage pool ${name} is a ${pool_kinds[pool.kind].label}, which cannot hold disks of template ${template}${choices}`,
    );
  const implied = allPools(state).find((each) => each.name === name);
  if (implied !== undefined)
    throw wrongInput(
      `${name} is listed only because disks use it; to choose it as a pool, run skein storage pool add NAME --${implied.kind} ${implied.location}`,
    );
  throw new OpError('OpPrereqError', `there is no storage pool ${shorten(name)}${choices}`, 'unknown_entity');
}

export function needPoolOnNodes(state: StateView, pool: Pool, nodes: readonly string[]): void {
  const missing = nodes.find((node) => !isOnNode(pool, node));
  if (missing === undefined) return;
  throw new OpError(
    'OpPrereqError',
    `node ${needNode(state, missing).name} does not have storage pool ${pool.name}`,
    'wrong_state',
  );
}

/** Returns the pool that a new disk's parameters name, and refuses parameters that contradict it. */
export function requestedPool(state: StateView, template: string, own: Params): Pool | undefined {
  if (own['pool'] === undefined || !hasPools(template)) return undefined;
  const name = String(own['pool']);
  const is_ours = configuredPools(clusterOf(state)).some(
    (pool) => pool.name === name && kindServes(pool.kind, template),
  );
  // Any other name in an `rbd` disk is that of a pool in Ceph.
  if (!is_ours && poolOf(template)?.parameter === 'pool') return undefined;
  const pool = needPoolFor(state, name, template);
  const implied = paramsInPool(pool, template);
  const other = pool_params.find((key) => key !== 'pool' && key in own && own[key] !== implied[key]);
  if (other !== undefined)
    throw wrongInput(
      `the disk parameter ${other}=${own[other]} contradicts pool=${name}; leave one of them out`,
    );
  return pool;
}
