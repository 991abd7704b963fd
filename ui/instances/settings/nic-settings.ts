/** The form values of a network interface, and their conversion to opcode parameters. */

const filter_keys = ['firewall', 'source_check', 'extra_sources', 'max_connections'] as const;

/** The values are spelled as for `--net`. An empty one stands for the default. */
export type FilterSettings = Readonly<Partial<Record<(typeof filter_keys)[number], string>>>;

export interface NicSettings extends FilterSettings {
  /** Empty for a link without a network. */
  readonly network: string;
  /** Addresses, joined by `+`. If it is empty, a network assigns one from its pool. */
  readonly ip: string;
  readonly mac: string;
  /** The link, for a NIC without a network. A network sets the link and the VLAN itself. */
  readonly link: string;
  readonly vlan: string;
}

export const blank_nic: NicSettings = { network: '', ip: '', mac: '', link: '', vlan: '' };

function filterChanges(before: FilterSettings, after: FilterSettings): Record<string, string> {
  const keys = filter_keys.filter((key) => (before[key] ?? '') !== (after[key] ?? ''));
  const unset = (key: string): string => (key === 'firewall' || key === 'extra_sources' ? 'none' : 'default');
  return Object.fromEntries(keys.map((key) => [key, after[key] || unset(key)]));
}

export function nicParams(network: string, more: Partial<NicSettings> = {}): Record<string, string> {
  const { ip, mac, link, vlan } = { ...blank_nic, ...more };
  const all = network ? { network, ip: ip || 'pool', mac } : { ip, mac, link, vlan };
  const given = Object.entries(all).filter(([, value]) => value !== '');
  return { ...Object.fromEntries(given), ...filterChanges({}, more) };
}

const cleared = { network: 'none', ip: 'none', mac: 'generate', link: 'default', vlan: 'default' };

/** Only what has changed is sent, because some parameters need more rights than others. */
export function nicChanges(before: NicSettings, after: NicSettings): Record<string, string> {
  const wanted = nicParams(after.network, after);
  // In another network, a NIC keeps neither its address nor its link.
  const moves = before.network !== after.network;
  const keys = (Object.keys(cleared) as (keyof typeof cleared)[]).filter((key) =>
    moves && key !== 'mac' && key !== 'network' ? key in wanted : before[key] !== after[key],
  );
  const changes = Object.fromEntries(keys.map((key) => [key, wanted[key] ?? cleared[key]]));
  return { ...changes, ...filterChanges(before, after) };
}
