/**
 * Host checks for the addresses, interfaces and kernel settings that the configuration expects of this host.
 */

import { hypervisorHas } from '../../../../config/hypervisors/index.ts';
import { switchOfNode } from '../../../../config/nodes/node-switch.ts';
import { fillNicParams } from '../../../../config/params.ts';
import { communication_link } from '../../../../drivers/network/types.ts';
import { forwardingKey } from '../../../../ops/planning/requirements.ts';
import type { Check, CheckWorld, Difference } from './check.ts';

async function* addresses(world: CheckWorld): AsyncIterable<Difference> {
  const problems = (await world.addressProblems?.()) ?? [];
  for (const [is_primary, { text, fix }] of new Map(problems.map((each) => [each.is_primary, each])))
    yield {
      id: is_primary ? 'primary-ip' : 'secondary-ip',
      severity: is_primary ? 'critical' : 'warning',
      text: `has lost an address: ${text}`,
      remedy: `Configure the address again, or run "${fix}".`,
      avoid: true,
      has_verify_check: true,
    };
}

async function* masterIp({ cluster, node, options, facts, measures }: CheckWorld): AsyncIterable<Difference> {
  if (!node.master_capable || cluster.master_ip === '' || cluster.master_ip_down) return;
  const common = { id: 'master-ip', severity: 'warning' } as const;
  const effect = `cannot hold the master IP ${cluster.master_ip} as the leader`;
  // An external script need not use the interface.
  if (cluster.use_external_mip_script) {
    if (await measures.isProgram(options.master_ip_script)) return;
    const text = `${effect}: the script ${options.master_ip_script} is missing or not executable`;
    yield { ...common, text, remedy: 'Install the script on that host.' };
  } else if (!facts.hasInterface(cluster.master_netdev))
    yield {
      ...common,
      text: `${effect}: the interface ${cluster.master_netdev} does not exist`,
      remedy: 'Create the interface, or choose another with "skein cluster modify --master-netdev".',
    };
}

function* hostSwitch({ state, node, facts }: CheckWorld): Iterable<Difference> {
  const wanted = switchOfNode(state, node.uuid);
  if (wanted === null) return;
  const common = { id: 'switch', severity: 'warning', avoid: true } as const;
  const missing = wanted.links.filter((name) => !facts.hasInterface(name));
  if (missing.length > 0)
    yield {
      ...common,
      text: `lacks the uplink ${missing.join(', ')} of its switch ${wanted.name}`,
      remedy: 'Restore the interface, or change the node parameter ovs_link.',
      has_verify_check: true,
    };
  else if (!facts.hasInterface(wanted.name))
    yield {
      ...common,
      text: `lacks its Open vSwitch bridge ${wanted.name}`,
      remedy: 'Start Open vSwitch, and run "systemctl reload skeind" there to create the bridge.',
      may_pass: true,
    };
}

/**
 * Returns the IP versions that routed NICs use. All instances of the node's group count, because a failover
 * may bring them here.
 */
function routedFamilies({ state, cluster, node }: CheckWorld): ReadonlySet<4 | 6> {
  const group = state.get('groups', node.group) ?? null;
  const families = new Set<4 | 6>();
  for (const { nics, owner, hypervisor } of state.list('instances')) {
    if (state.get('nodes', owner.node)?.group !== node.group || !hypervisorHas(hypervisor, 'network'))
      continue;
    for (const nic of nics) {
      if (!nic.ip) continue;
      const { mode, link } = fillNicParams(cluster, nic, group);
      if (mode === 'routed' && link !== communication_link) families.add(nic.ip.includes(':') ? 6 : 4);
    }
  }
  return families;
}

async function* forwarding(world: CheckWorld): AsyncIterable<Difference> {
  if (!world.node.vm_capable) return;
  for (const family of routedFamilies(world)) {
    if (await world.facts.forwards(family)) continue;
    const setting = family === 4 ? 'net.ipv4.ip_forward' : 'net.ipv6.conf.all.forwarding';
    yield {
      id: `forwarding/${family}`,
      severity: 'warning',
      text: `has IPv${family} forwarding turned off, so guests with routed NICs are unreachable there`,
      remedy: `Run "sysctl ${setting}=1" on that host, and add the setting to /etc/sysctl.d.`,
      unmet: { key: forwardingKey(family), reason: `${setting} is turned off` },
      repels_guests: true,
      avoid: true,
    };
  }
}

/**
 * Reports a host without IPv6 that serves IPv6 networks. Guests start even without IPv6, so nothing else
 * would show that they lack their IPv6 addresses.
 */
function* ipv6(world: CheckWorld): Iterable<Difference> {
  const { state, node, facts } = world;
  if (!node.vm_capable || facts.exists('/proc/sys/net/ipv6')) return;
  const connections = state.get('groups', node.group)?.networks ?? {};
  const served = state
    .list('networks')
    .filter(
      ({ uuid, network6, dhcp, vni }) =>
        network6 !== null &&
        uuid in connections &&
        (dhcp || vni !== undefined || connections[uuid]?.mode === 'routed'),
    );
  if (served.length === 0) return;
  yield {
    id: 'ipv6',
    severity: 'warning',
    text: `has no IPv6, so it serves only IPv4 in these networks: ${served.map(({ name }) => name).join(', ')}`,
    remedy: 'Boot that host without ipv6.disable=1.',
  };
}

export const network_checks: readonly Check[] = [addresses, masterIp, hostSwitch, forwarding, ipv6];
