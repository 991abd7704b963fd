import type { StateView } from '../../../config/api.ts';
import { default_ha } from '../../../config/defaults.ts';
import { cluster_key } from '../../../config/keys.ts';
import { mesh_limits } from '../../../mesh/limits.ts';

/**
 * Returns how many times longer than usual a non-voter may take to answer before its connection or its relay
 * is replaced. It grows with the lease, because administrators lengthen leases for hosts that stall, and each
 * replacement costs such a host a handshake.
 */
export function timeoutFactor(state: Pick<StateView, 'get'>): number {
  const { lease_ms } = state.get('cluster', cluster_key)?.ha ?? default_ha;
  return Math.min(mesh_limits.max_timeout_factor, Math.max(1, lease_ms / default_ha.lease_ms));
}
