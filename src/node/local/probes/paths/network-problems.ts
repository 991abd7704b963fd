/** Builds the messages about a network on which the agents cannot reach each other. This file does no I/O. */
import type { Node } from '../../../../config/model.ts';
import { secondaryAddress } from '../../../../config/nodes/node-addresses.ts';
import type { MeshNetwork } from '../../../../mesh/mesh-types.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';

/** These limits on the listed peers keep the heartbeat to the leader, which carries the problems, small. */
const max_listed = 16;
const max_named = 4;

function named(peers: readonly Node[]): string {
  const names = peers.slice(0, max_named).map(({ name }) => name);
  return `${names.join(', ')}${peers.length > max_named ? ` and ${peers.length - max_named} more` : ''}`;
}

const portOf = (node: Node): string => secondaryAddress(node)?.split('/')[4] ?? '';

export function networkFailure(network: MeshNetwork, self: Node, peers: readonly Node[]): HostProblem {
  const [ip, other] = network === 'primary' ? [self.primary_ip, 'secondary'] : [self.secondary_ip, 'primary'];
  return {
    id: `${network}-network`,
    kind: 'path-failing',
    severity: 'warning',
    text: `cannot reach ${named(peers)} over the ${network} network (from ${ip}), so the agents depend on the ${other} network`,
    remedy: `Check the switch, cables and interfaces of the ${network} network, and that no firewall blocks TCP port ${portOf(self)} there.`,
    network: { name: network, peers: peers.slice(0, max_listed).map(({ uuid }) => uuid) },
  };
}

const hint = {
  id: 'secondary-network-unused',
  kind: 'path-failing',
  severity: 'warning',
  is_hint: true,
} as const;

export function unusedNetworkHint(self: Node, peers: readonly Node[]): HostProblem {
  return {
    ...hint,
    text: `has never reached the agent of ${named(peers)} over the secondary network (from ${self.secondary_ip})`,
    remedy: `To keep guests running when the primary network fails, open TCP port ${portOf(self)} on the secondary network, and let --listen allow it on every node.`,
  };
}

export function notListeningHint(self: Node): HostProblem {
  return {
    ...hint,
    text: `does not listen for other agents on its secondary IP ${self.secondary_ip}`,
    remedy:
      'To keep guests running when the primary network fails, remove --listen from the options of skeind, or add a --listen for that address.',
  };
}
