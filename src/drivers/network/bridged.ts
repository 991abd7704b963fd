/**
 * The network driver for the NIC mode `bridged`. It connects a tap to an existing bridge, in the VLANs that
 * the NIC names. It never creates a bridge.
 */

import { because } from '../../errors/error-info.ts';
import { findProgram } from '../process/program-path.ts';
import { DriverError } from '../types.ts';
import { type Vlans, vlanIds } from '../vlan.ts';
import { listed, mtuOf, run } from './host-commands.ts';
import { type Device, isUp, type Listing } from './restore/listing.ts';
import { setLink } from './restore/set-link.ts';
import { createTapDriver, isGuestInterface, type TapOptions, vlansOf } from './tap.ts';
import type { BridgeState, Bridges, Fault, NetworkDriver, NicLink, NicSpec } from './types.ts';

interface Link {
  readonly ifname: string;
  readonly address: string;
  readonly mtu: number;
  readonly flags: readonly string[];
  readonly master?: string;
  readonly stats64?: { readonly tx: { readonly carrier_changes?: number } };
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: {
      readonly vlan_filtering?: number;
      readonly vlan_default_pvid?: number;
      readonly vlan_protocol?: string;
      /** In hundredths of a second. */
      readonly ageing_time?: number;
    };
    readonly info_slave_data?: { readonly state?: string; readonly learning?: boolean };
  };
}

async function findBridge({ link, vlan = '' }: NicLink): Promise<Link> {
  const all = await listed<Link>('ip', '-d', 'link', 'show', 'type', 'bridge');
  const bridge = all.find(({ ifname }) => ifname === link);
  if (bridge === undefined) {
    const names = all.map(({ ifname }) => ifname).sort();
    const known =
      names.length === 0 ? 'this host has no bridge' : `bridges of this host: ${names.join(', ')}`;
    throw new DriverError(
      'not-found',
      `bridge "${link}" does not exist (${known})`,
      `create it: ip link add ${link} type bridge; or choose another link`,
      because('not-found', { kind: 'bridge', name: link }),
    );
  }
  if (vlan !== '' && bridge.linkinfo?.info_data?.vlan_filtering !== 1)
    throw new DriverError(
      'unsupported',
      `vlan "${vlan}" on bridge "${link}": VLAN filtering is not enabled on the bridge`,
      `ip link set ${link} type bridge vlan_filtering 1`,
    );
  return bridge;
}

/**
 * A listing starts a program, which costs more than all other checks of a link. A fault is looked up again.
 */
async function check(nic: NicLink, known: Bridges = {}): Promise<void> {
  const is_fit = Object.hasOwn(known, nic.link) && (!nic.vlan || known[nic.link]!.filters_vlans);
  if (!is_fit) await findBridge(nic);
}

/** A bridge that forgets addresses sooner than this has forgotten a test frame when it is asked about it. */
const min_ageing_s = 4;

async function bridges({ script }: TapOptions): Promise<Bridges> {
  const has_script = script !== undefined && (await findProgram(script)) !== null;
  const all = await listed<Link>('ip', '-d', '-s', '-s', 'link', 'show');
  const stateOf = (bridge: Link): BridgeState => {
    const uplinks = all.filter((port) => port.master === bridge.ifname && !isGuestInterface(port));
    const connected = uplinks.filter(({ flags }) => flags.includes('LOWER_UP'));
    const { ageing_time = Infinity, vlan_default_pvid = 0, vlan_protocol } = bridge.linkinfo?.info_data ?? {};
    return {
      mac: bridge.address,
      is_up: bridge.flags.includes('UP'),
      filters_vlans: bridge.linkinfo?.info_data?.vlan_filtering === 1,
      has_script,
      uplinks: uplinks.map(({ ifname }) => ifname),
      has_carrier: connected.length > 0,
      carrier_changes: Object.fromEntries(
        connected.map(({ ifname, stats64 }) => [ifname, stats64?.tx.carrier_changes ?? 0]),
      ),
      mtu: Math.min(bridge.mtu, ...uplinks.map(({ mtu }) => mtu)),
      forwarding: uplinks.flatMap(({ ifname, linkinfo }) =>
        linkinfo?.info_slave_data?.state === 'forwarding' ? ifname : [],
      ),
      learns:
        ageing_time >= 100 * min_ageing_s &&
        uplinks.every(({ linkinfo }) => linkinfo?.info_slave_data?.learning !== false),
      default_vlan: vlan_default_pvid,
      ...(vlan_protocol && { vlan_protocol }),
    };
  };
  const found = all.filter(({ linkinfo }) => linkinfo?.info_kind === 'bridge');
  return Object.fromEntries(found.map((bridge) => [bridge.ifname, stateOf(bridge)]));
}

async function vlansOn(port: string): Promise<readonly number[]> {
  const [found] = await listed<{ vlans: { vlan: number }[] }>('bridge', 'vlan', 'show', 'dev', port);
  return found?.vlans.map(({ vlan }) => vlan) ?? [];
}

const change = (verb: string, port: string, id: number, ...flags: readonly string[]) =>
  run('bridge', 'vlan', verb, 'dev', port, 'vid', String(id), ...flags);

async function joinVlans(tap: string, bridge: string, vlans: Vlans): Promise<void> {
  // Remove the tap from its current VLANs first. Every new port is in the bridge's default VLAN, which is
  // often the hosts' own network.
  for (const id of await vlansOn(tap)) await change('del', tap, id);
  if (vlans.untagged !== null) await change('add', tap, vlans.untagged, 'pvid', 'untagged');
  for (const id of vlans.tagged) await change('add', tap, id);
  await carryOnUplinks(bridge, vlans);
}

async function carryOnUplinks(bridge: string, vlans: Vlans): Promise<void> {
  for (const port of await listed<Link>('ip', '-d', 'link', 'show', 'master', bridge)) {
    if (isGuestInterface(port)) continue;
    // Add only the missing VLANs. If a VLAN that the uplink carries untagged were added again, it would
    // become tagged, which would cut the host off.
    const has = await vlansOn(port.ifname);
    for (const id of vlanIds(vlans)) if (!has.includes(id)) await change('add', port.ifname, id);
  }
}

async function attach(tap: string, nic: NicSpec): Promise<void> {
  await join(tap, nic, (await findBridge(nic)).mtu);
}

async function join(tap: string, nic: NicSpec, mtu: number): Promise<void> {
  // Detach the tap from its former bridge first, so that it loses the VLANs that it had there.
  await run('ip', 'link', 'set', 'dev', tap, 'down', 'nomaster');
  await run('ip', 'link', 'set', 'dev', tap, 'mtu', String(mtu), 'master', nic.link);
  if (nic.vlan !== '') await joinVlans(tap, nic.link, vlansOf(nic));
  await run('ip', 'link', 'set', 'dev', tap, 'up');
}

interface PortVlans {
  readonly ifname: string;
  readonly vlans: readonly { readonly vlan: number; readonly flags?: readonly string[] }[];
}

async function vlansListed(port: string, host: Listing): Promise<PortVlans['vlans']> {
  return (await host.rows<PortVlans>('bridge', 'vlan show', 'ifname')).get(port)?.[0]?.vlans ?? [];
}

/** Whether a port is in these VLANs and in no other. Pure. */
function isInVlans(present: PortVlans['vlans'], vlans: Vlans): boolean {
  const ids = new Set(vlanIds(vlans));
  const isRight = ({ vlan, flags = [] }: PortVlans['vlans'][number]): boolean => {
    // A VLAN that is listed both ways was last added as a tagged one.
    const is_untagged = vlan === vlans.untagged && !vlans.tagged.includes(vlan);
    return ids.has(vlan) && ['PVID', 'Egress Untagged'].every((flag) => flags.includes(flag) === is_untagged);
  };
  return present.length === ids.size && present.every(isRight);
}

async function uplinksCarry({ link }: NicSpec, vlans: Vlans, host: Listing): Promise<boolean> {
  const ports = await host.rows<Link>('ip', `-d link show master ${link}`, 'master');
  for (const port of ports.get(link) ?? []) {
    if (isGuestInterface(port)) continue;
    const has = await vlansListed(port.ifname, host);
    if (!vlanIds(vlans).every((id) => has.some(({ vlan }) => vlan === id))) return false;
  }
  return true;
}

async function inspect(tap: Device, nic: NicSpec, host: Listing): Promise<readonly Fault[]> {
  const { link } = nic;
  const bridge = await host.device(link);
  if (bridge === undefined) return [{ text: `bridge ${link} does not exist` }];
  const faults: Fault[] = isUp(bridge) ? [] : [{ text: `bridge ${link} is down` }];
  const is_joined = tap.master === link && isUp(tap);
  const text = tap.master === link ? `${tap.ifname} was down` : `it was not on bridge ${link}`;
  if (nic.vlan === '') {
    const restore = () => setLink(tap.ifname, 'master', link, 'up');
    return is_joined ? faults : [...faults, { text, restore }];
  }
  // Without filtering, the guest would be in every VLAN.
  const [details] = (await host.rows<Link>('ip', '-d link show type bridge', 'ifname')).get(link) ?? [];
  if (details?.linkinfo?.info_data?.vlan_filtering !== 1)
    return [{ text: `VLAN filtering is not enabled on bridge ${link}` }];
  const vlans = vlansOf(nic);
  const restore = async () => join(tap.ifname, nic, (await mtuOf(tap.ifname)) ?? bridge.mtu);
  if (!is_joined) faults.push({ text, restore });
  else if (!isInVlans(await vlansListed(tap.ifname, host), vlans))
    faults.push({ text: 'its VLANs were changed', restore });
  else if (!(await uplinksCarry(nic, vlans, host)))
    faults.push({
      text: `an uplink of ${link} lacked its VLANs`,
      restore: () => carryOnUplinks(link, vlans),
    });
  return faults;
}

export function createBridgedNetworkDriver(options: TapOptions = {}): NetworkDriver {
  let last: Bridges | undefined;
  return {
    ...createTapDriver({ mode: 'bridged', check, attach, inspect, has_link_mtu: true }, options),
    mtuOf,
    async bridges() {
      last = await bridges(options);
      return last;
    },
    lastBridges: () => last,
  };
}
