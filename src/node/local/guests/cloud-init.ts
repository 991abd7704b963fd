/**
 * Generates the files of a guest's cloud-init NoCloud volume. This file does no I/O. The files are written as
 * JSON, which is valid YAML and prevents a value from injecting YAML syntax.
 */

import { isIPv6 } from 'node:net';
import { nicName } from '../../../config/instances/machine/record.ts';
import { cloud_init_params, wordsIn } from '../../../config/instances/os-parameters.ts';
import type { Network, Params } from '../../../config/model.ts';
import { addressValue, contains, prefixRange } from '../../../config/networks/addresses.ts';
import { default_dns_domain } from '../../../config/networks/network-schemas.ts';
import { communication_link, type NicSpec } from '../../../drivers/network/types.ts';
import {
  type GuestNic,
  guestNetwork,
  inGuestOrder,
  withoutDeadEnds,
} from '../../../ops/opcodes/image/guest-network.ts';
import { hasNameServers, networkConfigText, subnetDns } from '../images/network-config.ts';
import { nameServersOf } from '../networks/name-servers.ts';
import { first_boot_hook } from './first-boot-hook.ts';
import { name_server_hook } from './name-server-hook.ts';

/**
 * A NIC as the cloud-init volume describes it. `network_mtu` is the MTU of the NIC's network. Unlike the MTU
 * of a link, it can be set only once all hosts have been upgraded to feature level 4. So including it in the
 * older format of the volume cannot make old and new releases generate different volumes.
 */
type SeedNic = NicSpec & GuestNic & { readonly network_mtu?: number };

/** Adds the MTU and the DNS service of the NIC's network. */
export function withNetworkSettings(nic: SeedNic, network: Network | undefined): SeedNic {
  const families = [nic.ip ?? [], nic.more_ips ?? []].flat().map((ip) => isIPv6(ip));
  const server = nameServersOf(network).find((each) => families.includes(isIPv6(each)));
  return {
    ...nic,
    ...(network && { stored_network: network }),
    ...(network?.mtu && { mtu: network.mtu, network_mtu: network.mtu }),
    ...(server && { resolver: { servers: [server], domain: network?.dns_domain ?? default_dns_domain } }),
  };
}

type Subnet = { readonly type: string; readonly address?: string; readonly gateway?: string };

/**
 * Returns the NIC's addresses that lie in its network, as static subnets. Other addresses are left out,
 * because their prefix length is unknown.
 */
function staticSubnets({ ip, more_ips = [], network }: NicSpec): readonly Subnet[] {
  return [...(ip === null ? [] : [ip]), ...more_ips].flatMap((address) => {
    const is_v6 = isIPv6(address);
    const [prefix, gateway] = is_v6
      ? [network?.network6, network?.gateway6]
      : [network?.network, network?.gateway];
    const value = addressValue(address);
    if (!prefix || value === null || !contains(prefixRange(prefix), { first: value, last: value })) return [];
    const type = is_v6 ? 'static6' : 'static';
    return [{ type, address: `${address}/${prefix.split('/')[1]}`, ...(gateway && { gateway }) }];
  });
}

/**
 * Builds the network configuration for instances that were created before feature level 4. Their volume must
 * be identical on hosts that run the old and the new release.
 */
function level3NetworkConfig(nics: readonly SeedNic[], dns: readonly string[]): object {
  const routed = new Set<string>();
  const config = nics.map((nic, index) => {
    const own = nic.link === communication_link ? [] : staticSubnets(nic);
    const subnets = own.map(({ gateway, ...subnet }) => {
      // A guest has one default route for each IP version.
      const is_default = gateway !== undefined && !routed.has(subnet.type);
      if (is_default) routed.add(subnet.type);
      return { ...subnet, ...(is_default && { gateway }), ...subnetDns(dns, nic.resolver) };
    });
    // Only the first NIC falls back to DHCP. An additional NIC without a DHCP server would delay every boot.
    const fallback = index === 0 ? [{ type: 'dhcp4' }] : [];
    return {
      type: 'physical',
      name: nicName(nic.place?.ordinal ?? index),
      mac_address: nic.mac,
      mtu: nic.network_mtu,
      subnets: own.length > 0 ? subnets : fallback,
    };
  });
  return { version: 1, config };
}

/**
 * Makes cloud-init apply the network configuration at every boot. It is passed as vendor data, so the user
 * data stays unchanged and can override it.
 */
const update_at_boot = `#cloud-config\n${JSON.stringify({ updates: { network: { when: ['boot-new-instance', 'boot'] } } })}\n`;

/** Returns the contents of the volume's files, by file name. Private user data is not included. */
export function seedFiles(
  { uuid, name, nics }: { readonly uuid: string; readonly name: string; readonly nics: readonly SeedNic[] },
  osparams: Params,
): Readonly<Record<string, string>> {
  const keys = String(osparams[cloud_init_params.ssh_keys] ?? '').split('\n');
  const dns = wordsIn(osparams[cloud_init_params.dns]);
  const when = osparams[cloud_init_params.network];
  const meta = {
    'instance-id': uuid,
    'local-hostname': name,
    'public-keys': keys.filter((key) => key !== ''),
  };
  return {
    'meta-data': JSON.stringify(meta),
    'user-data': String(osparams[cloud_init_params.user_data] || '#cloud-config\n{}\n'),
    'network-config': when
      ? networkConfigText(guestNetwork(nics), dns)
      : JSON.stringify(level3NetworkConfig(withoutDeadEnds(inGuestOrder(nics)), dns)),
    ...(when && { 'vendor-data': when === 'every-boot' ? update_at_boot : '#cloud-config\n{}\n' }),
  };
}

/** Adds Skein's boot hooks to the vendor data among a volume's files. */
export function withBootHooks(files: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const config = files['vendor-data'];
  const parts = [
    ...(config === undefined ? [] : [{ type: 'text/cloud-config', content: config }]),
    { type: 'text/cloud-boothook', filename: 'skein-first-boot', content: first_boot_hook },
    ...(hasNameServers(files['network-config'] ?? '')
      ? [{ type: 'text/cloud-boothook', filename: 'skein-name-servers', content: name_server_hook }]
      : []),
  ];
  return { ...files, 'vendor-data': `#cloud-config-archive\n${JSON.stringify(parts)}\n` };
}
