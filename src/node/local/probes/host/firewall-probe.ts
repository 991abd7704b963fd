/** Reports a firewall on this host that would cut off bridged guests, or the NAT of private networks. */
import { hostTransitDevice } from '../../../../drivers/network/overlay/names.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { networkKey } from '../../../../ops/planning/requirements.ts';
import type { ProbeFactory } from '../probe.ts';
import { wantedInGroup, wantedOn } from '../starts/wanted.ts';

export const createFirewallProbe: ProbeFactory = ({ state, node_uuid, measures }) => {
  const firewall = measures.facts?.firewall;
  if (firewall === undefined) return null;
  let problems: readonly HostProblem[] = [];
  const check = async (): Promise<readonly HostProblem[]> => {
    const wanted = new Map(wantedOn(state, node_uuid));
    for (const { unmet } of problems) {
      const blocked = unmet && wantedInGroup(state, node_uuid).get(unmet.key);
      if (blocked) wanted.set(unmet.key, blocked);
    }
    const paths = state
      .list('networks')
      .filter(({ uuid, nat, vni }) => nat && vni !== undefined && wanted.has(networkKey(uuid)))
      .map(({ uuid, name, vni }) => ({
        key: networkKey(uuid),
        device: hostTransitDevice(vni!),
        is_bridge: false,
        what: `the NAT of network ${name}`,
      }));
    for (const [key, { requirement }] of wanted)
      if (requirement.type === 'uplink')
        paths.push({
          key,
          device: requirement.bridge,
          is_bridge: true,
          what: `the guests on bridge ${requirement.bridge}`,
        });
    if (paths.length === 0) return [];
    const chainFor = await firewall.read();
    return paths.flatMap(({ key, device, is_bridge, what }): readonly HostProblem[] => {
      const chain = chainFor(device, is_bridge);
      if (chain === null) return [];
      const reason = `the firewall's chain ${chain} drops forwarded packets`;
      return [
        {
          id: `firewall/${device}`,
          kind: 'path-failing',
          severity: 'warning',
          text: `blocks ${what}: ${reason}`,
          remedy: `Accept packets from and to ${device} in that chain. Docker, ufw and firewalld block them by default.`,
          unmet: { key, reason },
          repels_guests: true,
        },
      ];
    });
  };
  const run = async (): Promise<readonly HostProblem[]> => {
    problems = await check();
    return problems;
  };
  return { name: 'firewall rules', every_ms: 60_000, run };
};
