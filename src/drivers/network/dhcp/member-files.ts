/** The files that list a network's members. dnsmasq reads them again when it is reloaded. */
import type { NetworkMember, NetworkPlan } from '../services/types.ts';
import { isInPrefix } from './lan.ts';

export type MemberFiles = Readonly<Record<'leases' | 'options' | 'names', string>>;

/** The state accepts no other names. They are checked again because dnsmasq's files have no reliable quoting. */
export const isPlainName = (name: string): boolean => /^[\w-]{1,63}(\.[\w-]{1,63})*$/.test(name);

/** The local members, each with the addresses that DHCP gives it: its first of each family. */
export function dhcpClients({ members, network, network6 }: NetworkPlan): readonly NetworkMember[] {
  return members
    .filter(({ is_local }) => is_local)
    .map((member) => ({
      ...member,
      addresses: [network, network6].flatMap((prefix) => member.addresses.find((address) => isInPrefix(prefix, address)) ?? []),
    }))
    .filter(({ addresses }) => addresses.length > 0);
}

/** An instance gets no name in another domain. Otherwise one named `deb.debian.org` would receive its neighbours' traffic. */
function dnsNames(name: string, domain: string): string {
  if (name.endsWith(`.${domain}`)) return name;
  return name.includes('.') || name === 'localhost' ? `${name}.${domain}` : `${name}.${domain} ${name}`;
}

export function memberFiles(plan: NetworkPlan, domain: string): MemberFiles {
  const files = { leases: '', options: '', names: '' };
  for (const { mac, addresses, instance_name } of dhcpClients(plan)) {
    const tag = `nic${mac.replaceAll(':', '')}`;
    files.leases += `${mac},set:${tag},${addresses.map((address) => (address.includes(':') ? `[${address}]` : address)).join(',')}\n`;
    // Clients refuse a host name with an underscore.
    const host_name = instance_name.replace(/\..*/s, '').replaceAll('_', '-').replace(/^-+|-+$/g, '');
    // In the line above, dnsmasq would take "ignore" for a keyword and "1h" for a lease time.
    if (isPlainName(host_name)) files.options += `tag:${tag},12,"${host_name}"\n`;
  }
  for (const { instance_name, addresses } of plan.members) {
    if (!isPlainName(instance_name)) continue;
    for (const address of addresses) files.names += `${address} ${dnsNames(instance_name, domain)}\n`;
  }
  return files;
}
