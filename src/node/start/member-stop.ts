/**
 * Stops the parts of a cluster member in the right order. The member is what the agent runs while its host is
 * in a cluster.
 */

import type { MemberParts } from './member-parts.ts';

/** Stops the member's work because the host is leaving its cluster. Its guests are then stopped too. */
export async function retire(
  { directory, addresses, own_number, restore, witnesses, node }: MemberParts,
  reason: string,
): Promise<void> {
  directory.stop();
  addresses.stop();
  await Promise.all([own_number.stop(), restore.stop(), witnesses.stop()]);
  await node.retire(reason);
}

/**
 * Stops the member because the agent is exiting. The guests keep running.
 * @param onClosing Is called before the first part stops.
 */
export async function close(parts: MemberParts, hand_over: boolean, onClosing: () => void): Promise<void> {
  const { env, machine, replica, mesh, placement, directory, addresses, own_number } = parts;
  const { node, leftovers, lifetimes, site_server, leadership } = parts;
  if (hand_over && replica.status().role === 'leader' && replica.status().configuration.voters.length > 1) {
    await replica
      .transferLeadership()
      .catch((error: Error) => env.log('info', 'cannot transfer leadership', { error: error.message }));
  }
  onClosing();
  parts.data_directory.stop();
  leadership.resign();
  directory.stop();
  addresses.stop();
  const written = Promise.all([own_number.stop(), parts.restore.stop(), parts.witnesses.stop()]);
  leftovers.stop();
  lifetimes.stop();
  site_server.stop();
  node.stopProposing();
  leadership.reconcile();
  await leadership.master.close();
  node.stop();
  await written;
  await placement.close();
  await replica.close();
  await mesh.close();
  await machine.close();
}
