/** Transfers the leadership of a lab to a chosen host. */
import { cli, type Lab, leaderOf, waitUntil } from '../cluster/support.ts';

/**
 * Retries until the host is the leader, because a transfer to a host that has just returned may be refused.
 */
export async function giveLead(lab: Lab, name: string): Promise<void> {
  let refusal = '';
  await waitUntil(async () => {
    const leader = await leaderOf(lab);
    if (leader !== name) refusal = (await cli(lab, leader, ['raft', 'transfer', name])).stderr;
    return leader === name;
  }, `${name} to lead`).catch((error: Error) => Promise.reject(new Error(`${error.message} ${refusal}`)));
}
