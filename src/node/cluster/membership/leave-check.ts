/**
 * Whether this host may forget its cluster: only when the cluster has forgotten it, or by force.
 */

import { ApiFailure } from '../../base/api/api-server.ts';
import type { Member } from '../../base/member-types.ts';

const leave_ask_timeout_ms = 3_000;

/**
 * Leaving is for a host that its cluster has removed; as long as the cluster knows it, it is removed from
 * there.
 * @throws ApiFailure `refused`, also when the cluster cannot be asked.
 */
export async function refuseWhileKnown(member: Member): Promise<void> {
  const { cluster_name, node_name } = member.file;
  try {
    await member.readBarrier(leave_ask_timeout_ms, false);
  } catch (error) {
    throw new ApiFailure(
      'refused',
      `cannot check whether this host is still a node of cluster ${cluster_name}: ${(error as Error).message}`,
      'if it was already removed from the cluster: skein node leave --force',
    );
  }
  if (member.state.get('nodes', member.node_uuid))
    throw new ApiFailure(
      'refused',
      `this host is still node ${node_name} of cluster ${cluster_name}`,
      `skein node remove ${node_name}`,
    );
}
