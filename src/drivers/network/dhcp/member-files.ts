/** The files that list a network's members. dnsmasq reads them again when it is reloaded. */
import type { NetworkMember, NetworkPlan } from '../services/types.ts';
import { isInPrefix } from './lan.ts';

export type MemberFiles = Readonly<Record<'leases' | 'names', string>>;

/**
 * The state accepts no other names. They are checked again because dnsmasq's files have no reliable quoting.
 */
export const isPlainName = (name: string): boolean => /^[\w-]{1,63}(\.[\w-]{1,63})*$/.test(name);

/** The local members, each with the addresses that DHCP gives it: its first of each family. */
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
 * An instance gets no name in another domain. Otherwise one named `deb.debian.org` would receive its
 * neighbours' traffic.
 */
function dnsName(name: string, domain: string): string {
  return name.endsWith(`.${domain}`) ? name : `${name}.${domain}`;
}

/**
 * The host name of each instance is the first label of its name, without the underscores that clients refuse.
 * dnsmasq also resolves host names, so one that several instances would have goes only to an instance of
 * exactly that name.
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
