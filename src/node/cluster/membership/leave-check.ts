/**
 * Checks whether this host may leave its cluster. Unless it is forced, it may leave only after the cluster
 * has removed it.
 */

import { ApiFailure } from '../../base/api/api-server.ts';
import type { Member } from '../../base/member-types.ts';

const leave_ask_timeout_ms = 3_000;

/**
 * Refuses to leave while the cluster still has this host as a node. Such a node must be removed through the
 * cluster instead.
 * @throws ApiFailure `refused`, also if the cluster cannot be asked.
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
