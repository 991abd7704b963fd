/** Reads the cluster's settings for high availability, with their defaults. */

import type { StateView } from '../api.ts';
import { default_ha } from '../defaults.ts';
import type { Cluster, HaParams } from '../model.ts';

export const haParams = (state: Pick<StateView, 'get'>): HaParams =>
  state.get('cluster', 'cluster')?.ha ?? default_ha;

/** The secondary replicas of a node are rebuilt elsewhere when it has been unreachable for this long. */
export function copyPatienceMs(ha: Pick<HaParams, 'fix_storage_after_ms'>): number {
  return ha.fix_storage_after_ms ?? default_ha.fix_storage_after_ms!;
}

/**
 * Returns the factor, at most 1, by which to scale times that were chosen for the default lease of 10 s. A
 * cluster with a shorter lease reacts sooner, and so do its alerts.
 */
export function timeScale({ ha }: Pick<Cluster, 'ha'>): number {
  return Math.min(1, ha.lease_ms / 10_000);
}
