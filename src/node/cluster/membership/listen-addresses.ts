/**
 * Chooses where the agent listens if `--listen` names specific addresses. The keeper (the supervisor process)
 * passes the same options to every agent until it is restarted itself, which would stop the guests. So that a
 * node's address can change without that, the agent also listens on the address that the cluster has recorded
 * for its node.
 */

import { ipOfMultiaddr, isSameIp } from '../../../config/nodes/node-addresses.ts';
import { type AgentOptions, gateListen } from '../../base/agent-options.ts';
import type { Host } from '../../base/host/host.ts';
import { lackedAddresses } from './address-check.ts';
import { readMemberFile } from './member-file.ts';
import { ownAddresses } from './own-address.ts';

type ListeningHost = Pick<Host, 'membership' | 'peer_id' | 'measures'>;

/**
 * Returns the multiaddrs to listen on now. Addresses that the host lacks are left out, so that the agent can
 * still start and report the problem.
 */
export async function listenAddresses(
  given: readonly string[],
  host: ListeningHost,
): Promise<readonly string[]> {
  if (ownAddresses(given).length < given.length) return given;
  const file = await readMemberFile(host.membership);
  if (file === null) return given;
  const recorded = file.peers.find(({ peer_id }) => peer_id === host.peer_id)?.addresses ?? [];
  const isGiven = (address: string): boolean =>
    given.some((each) => isSameIp(ipOfMultiaddr(each), ipOfMultiaddr(address)));
  const wanted = recorded.every(isGiven) ? given : [...new Set([...recorded, ...given])];
  const lacked = await lackedAddresses(host.measures, wanted.map(ipOfMultiaddr));
  return wanted.filter((address) => !lacked.includes(ipOfMultiaddr(address)));
}

export async function withListenAddresses(options: AgentOptions, host: ListeningHost): Promise<AgentOptions> {
  const listen = await listenAddresses(options.listen, host);
  const gate_listen = listen.length === 0 ? options.gate_listen : gateListen(listen);
  return { ...options, listen, gate_listen, given_listen: options.listen };
}
