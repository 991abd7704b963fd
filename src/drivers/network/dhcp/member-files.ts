/**
 * The files from which dnsmasq learns the addresses and names of a network's members, which are the NICs in
 * that network. dnsmasq reads them again when it is reloaded.
 */
import type { NetworkMember, NetworkPlan } from '../services/types.ts';
import { isInPrefix } from './lan.ts';

export type MemberFiles = Readonly<Record<'leases' | 'names', string>>;

/**
 * Returns whether a name is safe in dnsmasq's files, which have no reliable quoting. This is a second check,
 * because the cluster state accepts no other names.
 */
export const isPlainName = (name: string): boolean => /^[\w-]{1,63}(\.[\w-]{1,63})*$/.test(name);

/**
 * Returns the members on this host, each with the addresses that DHCP gives it. Those are its first IPv4 and
 * its first IPv6 address in the network.
 */
export function dhcpClients({ members, network, network6 }: NetworkPlan): readonly NetworkMember[] {
  return members
    .filter(({ is_local }) => is_local)
    .map((member) => ({
      ...member,
      addresses: [network, network6].flatMap(
        (prefix) => member.addresses.find((address) => isInPrefix(prefix, address)) ?? [],
      ),
    }))
    .filter(({ addresses }) => addresses.length > 0);
}

/**
 * Returns an instance's DNS name, which is always inside the network's domain. Otherwise an instance named
 * `deb.debian.org` would receive its neighbours' traffic for that site.
 */
function dnsName(name: string, domain: string): string {
  return name.endsWith(`.${domain}`) ? name : `${name}.${domain}`;
}

/**
 * Maps instance names to DHCP host names. A host name is the first label of the instance's name, with
 * underscores replaced because clients refuse them. dnsmasq also resolves host names. So if several instances
 * would have the same host name, only an instance with exactly that name gets it.
 */
function hostNames(names: ReadonlySet<string>, domain: string): ReadonlyMap<string, string> {
  const labelOf = (name: string): string =>
    name
      .replace(/\..*/, '')
      .replaceAll('_', '-')
      .replace(/^-+|-+$/g, '');
  const host_names = new Map<string, string>();
  for (const [label, claimants] of Map.groupBy(names, labelOf)) {
    const owner = claimants.find(
      (name) => claimants.length === 1 || dnsName(name, domain) === `${label}.${domain}`,
    );
    if (owner !== undefined && label !== '') host_names.set(owner, label);
  }
  return host_names;
}

export function memberFiles(plan: NetworkPlan, domain: string): MemberFiles {
  const named = plan.members.filter(({ instance_name }) => isPlainName(instance_name));
  const host_names = hostNames(new Set(named.map(({ instance_name }) => instance_name)), domain);
  // These lines must set no tags, because dnsmasq 2.90 crashes when it reloads a tag that it has used.
  const leases = dhcpClients(plan).map(({ mac, addresses, instance_name }) => {
    const fields = [mac, ...addresses.map((address) => (address.includes(':') ? `[${address}]` : address))];
    // Without the final dot, dnsmasq would take "ignore" for a keyword and "1h" for a lease time.
    if (host_names.has(instance_name)) fields.push(`${host_names.get(instance_name)}.`);
    return `${fields.join(',')}\n`;
  });
  const names = named.flatMap(({ instance_name, addresses }) => {
    const name = dnsName(instance_name, domain);
    const alias = dnsName(host_names.get(instance_name) ?? instance_name, domain);
    return addresses.map((address) => `${address} ${name}${alias === name ? '' : ` ${alias}`}\n`);
  });
  return { leases: leases.join(''), names: names.join('') };
}
