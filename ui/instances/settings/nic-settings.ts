/** What a form says about a network interface, and the parameters that it stands for. Pure. */

export interface NicSettings {
  /** Empty for a link without a network. */
  readonly network: string;
  /** Addresses, joined by `+`. If it is empty, a network assigns one from its pool. */
  readonly ip: string;
  readonly mac: string;
  /** A network sets the link and the VLAN itself. */
  readonly link: string;
  readonly vlan: string;
}

export const blank_nic: NicSettings = { network: '', ip: '', mac: '', link: '', vlan: '' };

export function nicParams(network: string, more: Partial<NicSettings> = {}): Record<string, string> {
  const { ip, mac, link, vlan } = { ...blank_nic, ...more };
  const all = network ? { network, ip: ip || 'pool', mac } : { ip, mac, link, vlan };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== ''));
}

const cleared = { network: 'none', ip: 'none', mac: 'generate', link: 'default', vlan: 'default' };

/** Only what has changed is sent, because some parameters need more rights than others. */
export function nicChanges(before: NicSettings, after: NicSettings): Record<string, string> {
  const wanted = nicParams(after.network, after);
  // In another network, a NIC keeps neither its address nor its link.
  const moves = before.network !== after.network;
  const keys = (Object.keys(cleared) as (keyof NicSettings)[]).filter((key) =>
    moves && key !== 'mac' && key !== 'network' ? key in wanted : before[key] !== after[key],
  );
  return Object.fromEntries(keys.map((key) => [key, wanted[key] ?? cleared[key]]));
}
