/**
 * Checks whether the interface for the master IP, the address that follows the cluster's leader, is up and
 * connected to a network.
 */
import { listed } from '../network/host-commands.ts';
import { isGuestInterface } from '../network/tap.ts';
import type { NetdevState } from './types.ts';

interface Link {
  readonly ifname: string;
  readonly flags: readonly string[];
  /** The device that a VLAN is stacked on, if that is in the same namespace. */
  readonly link?: string | null;
  readonly linkinfo?: { readonly info_kind?: string };
  readonly addr_info?: readonly { readonly local?: string }[];
}

async function show(name: string): Promise<Link | undefined> {
  try {
    return (await listed<Link>('ip', '-d', 'address', 'show', 'dev', name))[0];
  } catch (error) {
    // Rethrow unless the interface is really missing, because `ip` may have failed for another reason.
    const all = await listed<Link>('ip', '-brief', 'link', 'show');
    if (all.some(({ ifname }) => ifname === name)) throw error;
    return undefined;
  }
}

async function judge(name: string, device: Link | undefined): Promise<Omit<NetdevState, 'addresses'>> {
  if (device === undefined) return { problem: `the interface ${name} does not exist`, is_missing: true };
  if (!device.flags.includes('UP')) return { problem: `the interface ${name} is down` };
  const kind = device.linkinfo?.info_kind;
  if (kind === 'bridge') {
    // The taps of guests give a bridge a carrier, so only its other ports count.
    const ports = await listed<Link>('ip', '-d', 'link', 'show', 'master', name);
    const uplinks = ports.filter((port) => !isGuestInterface(port));
    if (uplinks.length === 0) return { problem: `the bridge ${name} has no uplink`, may_be_intended: true };
    const has_carrier = uplinks.some(({ flags }) => flags.includes('LOWER_UP'));
    return { problem: has_carrier ? '' : `no uplink of the bridge ${name} has a carrier` };
  }
  if (!device.flags.includes('LOWER_UP')) return { problem: `the interface ${name} has no carrier` };
  return kind === 'vlan' && device.link ? judge(device.link, await show(device.link)) : { problem: '' };
}

export async function inspectNetdev(name: string): Promise<NetdevState> {
  const device = await show(name);
  const addresses = device?.addr_info?.flatMap(({ local }) => local ?? []) ?? [];
  return { ...(await judge(name, device)), addresses };
}
