/** The order in which the parts of a member stop. */

import type { MemberParts } from './member-parts.ts';

/** The host leaves its cluster, so its guests end. */
export async function retire(
  { directory, addresses, own_number, restore, witnesses, node }: MemberParts,
  reason: string,
): Promise<void> {
  directory.stop();
  addresses.stop();
  await Promise.all([own_number.stop(), restore.stop(), witnesses.stop()]);
  await node.retire(reason);
}

/** The agent ends, and the guests keep running. @param onClosing is called before the first part stops */
export async function close(parts: MemberParts, hand_over: boolean, onClosing: () => void): Promise<void> {
  const { env, machine, replica, mesh, placement, directory, addresses, own_number } = parts;
  const { node, leftovers, lifetimes, site_server, leadership } = parts;
  if (hand_over && replica.status().role === 'leader' && replica.status().configuration.voters.length > 1) {
    await replica
      .transferLeadership()
      .catch((error: Error) => env.log('info', 'cannot transfer leadership', { error: error.message }));
  }
  onClosing();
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
