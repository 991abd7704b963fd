/**
 * The rules for what automatic ballooning may do on a node and to an instance. Placement, jobs and the nodes
 * all use them.
 */

import type { StateView } from '../../config/api.ts';
import { hypervisorHas } from '../../config/hypervisors/index.ts';
import { cluster_key } from '../../config/keys.ts';
import type { Instance } from '../../config/model.ts';
import { default_balloon_params } from '../../config/nodes/balloon-parameters.ts';
import { fillBeParams, fillHvParams, fillNdParams } from '../../config/params.ts';
import type { LiveNode } from '../types.ts';
import { exclusiveOn } from './exclusive.ts';

type State = Pick<StateView, 'get'>;

/**
 * The fields of an instance that determine its memory. The OS and the hypervisor parameters are optional,
 * because a placement decision that a job of an earlier release has recorded may lack them.
 */
export type SizedInstance = Pick<Instance, 'hypervisor' | 'beparams' | 'tags'> &
  Partial<Pick<Instance, 'os' | 'hvparams'>>;

export interface BalloonPolicy {
  readonly reserve_mib: number;
}

/** Returns null if automatic ballooning is off on the node. */
export function balloonPolicy(state: State, node_uuid: string): BalloonPolicy | null {
  const cluster = state.get('cluster', cluster_key);
  const node = state.get('nodes', node_uuid);
  const group = node && state.get('groups', node.group);
  if (!cluster || !node || !group) return null;
  const { auto_balloon, balloon_reserve } = {
    ...default_balloon_params,
    ...fillNdParams(cluster, group, node),
  };
  return auto_balloon ? { reserve_mib: Math.ceil(balloon_reserve) } : null;
}

/**
 * Returns whether the guest's memory is backed by a file system, usually of huge pages. A balloon cannot
 * return such memory to the host.
 */
function hasMemoryPath(state: State, instance: SizedInstance): boolean {
  const cluster = state.get('cluster', cluster_key) ?? { hvparams: {}, os_hvp: {} };
  return Boolean(fillHvParams(cluster, { os: '', hvparams: {}, ...instance })['mem_path']);
}

/** The memory that an instance needs on a node: `minmem` if it may be ballooned there, otherwise `maxmem`. */
export function leastMemory(state: State, instance: SizedInstance, node_uuid: string): number {
  const { minmem, maxmem } = fillBeParams(state.get('cluster', cluster_key) ?? { beparams: {} }, instance);
  const is_fixed =
    minmem >= maxmem ||
    !hypervisorHas(instance.hypervisor, 'auto-balloon') ||
    balloonPolicy(state, node_uuid) === null ||
    instance.tags.includes('skein:balloon:never') ||
    exclusiveOn(state, instance, node_uuid).exclusive_memory === true ||
    hasMemoryPath(state, instance);
  return is_fixed ? maxmem : minmem;
}

/** Guests with a lower priority are shrunk earlier, and get memory back later. */
export function balloonPriority(tags: readonly string[]): number {
  if (tags.includes('skein:balloon:last')) return 1;
  return tags.includes('skein:balloon:first') ? -1 : 0;
}

/**
 * The memory that placement and N+1 count for an instance on a node. A running guest counts with `maxmem`
 * until its balloon is proven to work.
 * @param guest undefined if it is not running
 */
export function countedMemory(
  state: State,
  instance: SizedInstance,
  node_uuid: string,
  guest: LiveNode['guests'][number] | undefined,
): number {
  if (guest?.balloon?.state === 'manual')
    return Math.max(guest.balloon.target_mib, leastMemory(state, instance, node_uuid));
  if (guest === undefined || guest.balloon?.state === 'working')
    return leastMemory(state, instance, node_uuid);
  return fillBeParams(state.get('cluster', cluster_key) ?? { beparams: {} }, instance).maxmem;
}
