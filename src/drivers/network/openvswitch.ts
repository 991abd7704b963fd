/** NIC mode `openvswitch`: a tap as a port of an existing switch, in the VLANs that the NIC names. */
import { findProgram } from '../process/program-path.ts';
import { DriverError } from '../types.ts';
import { mtuOf, run } from './host-commands.ts';
import { host_network } from './namespace.ts';
import { membersOf, readTables } from './ovs-tables.ts';
import { type Device, isUp, type Listing } from './restore/listing.ts';
import { createTapDriver, type TapOptions, vlansOf } from './tap.ts';
import type { Fault, NetworkDriver, NicLink, NicSpec } from './types.ts';

async function checkExists(link: string): Promise<void> {
  const names = (await run('ovs-vsctl', 'list-br')).split('\n').filter((name) => name !== '');
  if (names.includes(link)) return;
  throw new DriverError(
    'not-found',
    `switch "${link}" does not exist (Open vSwitch has: ${names.join(', ') || 'none'})`,
    `create it: ovs-vsctl add-br ${link}; or choose another link`,
  );
}

async function check({ link, rates }: NicLink): Promise<void> {
  await checkExists(link);
  if (rates?.out_bit_s === undefined) return;
  // The userspace datapath (`netdev`) reads packets from the tap before the kernel can queue them, so it
  // cannot limit their rate.
  const parent = (await run('ovs-vsctl', 'br-to-parent', link)).trim();
  if ((await run('ovs-vsctl', 'get', 'Bridge', parent, 'datapath_type')).trim() === 'netdev')
    throw new DriverError(
      'unsupported',
      `rate_out is not possible on the switch "${link}", which uses the userspace datapath`,
    );
}

async function forget(tap: string): Promise<void> {
  await run('ovs-vsctl', '--if-exists', 'del-port', tap);
}

async function attach(tap: string, nic: NicSpec): Promise<void> {
  await checkExists(nic.link);
  await forget(tap);
  // Give the tap the switch's MTU. A switch takes the lowest MTU of its ports, so a new tap would otherwise
  // disable jumbo frames for the host.
  const mtu = await mtuOf(nic.link);
  if (mtu !== undefined) await run('ip', 'link', 'set', 'dev', tap, 'mtu', String(mtu));
  await addPort(tap, nic);
}

async function addPort(tap: string, nic: NicSpec): Promise<void> {
  const { untagged, tagged } = vlansOf(nic);
  const columns = [
    ...(untagged === null ? [] : [`tag=${untagged}`]),
    ...(tagged.length === 0 ? [] : [`trunks=${tagged.join(',')}`]),
    // Without this mode, a port with a tag ignores its trunks.
    ...(untagged !== null && tagged.length > 0 ? ['vlan_mode=native-untagged'] : []),
  ];
  // Add the port together with its VLAN settings, because a port without them is in every VLAN.
  await run('ovs-vsctl', 'add-port', nic.link, tap, ...columns);
  await run('ip', 'link', 'set', 'dev', tap, 'up');
}

interface Port {
  readonly bridge: string | undefined;
  /** Each of these three is empty if it is not set. */
  readonly tag: string;
  readonly trunks: string;
  readonly vlan_mode: string;
  /**
   * True for a fake bridge, which stands for one VLAN of its parent switch. `ovs-vsctl` treats it as a
   * separate switch.
   */
  readonly is_fake_bridge: boolean;
}

const sortedIds = (ids: readonly (string | number)[]): string =>
  [...new Set(ids.map(Number))].sort((a, b) => a - b).join();

/** Returns the ports of all switches by name. Each switch also has a port with its own name. */
async function readPorts(): Promise<ReadonlyMap<string, Port>> {
  const [bridges = [], ports = []] = await readTables({
    Bridge: 'name,ports',
    Port: '_uuid,name,tag,trunks,vlan_mode,fake_bridge',
  });
  const owners = new Map(
    bridges.flatMap(([name, all]) => membersOf(all).map((uuid) => [uuid, String(name)])),
  );
  return new Map(
    ports.map(([uuid, name, tag, trunks, vlan_mode, fake_bridge]) => [
      String(name),
      {
        bridge: owners.get(String(uuid)),
        tag: membersOf(tag).join(),
        trunks: sortedIds(membersOf(trunks)),
        vlan_mode: membersOf(vlan_mode).join(),
        is_fake_bridge: fake_bridge === true,
      },
    ]),
  );
}

function hasVlans(port: Port, link: Port, nic: NicSpec): boolean {
  const { untagged, tagged } = vlansOf(nic);
  const tag = String(untagged ?? (link.is_fake_bridge && link.tag !== '0' ? link.tag : ''));
  const vlan_mode = untagged !== null && tagged.length > 0 ? 'native-untagged' : '';
  return port.tag === tag && port.trunks === sortedIds(tagged) && port.vlan_mode === vlan_mode;
}

async function inspect(tap: Device, nic: NicSpec, host: Listing): Promise<readonly Fault[]> {
  const { ifname } = tap;
  const ports = await host.once('switch ports', readPorts);
  const [link, port] = [ports.get(nic.link), ports.get(ifname)];
  if (link === undefined) return [{ text: `switch ${nic.link} does not exist` }];
  async function restore(): Promise<void> {
    await forget(ifname);
    await addPort(ifname, nic);
  }
  if (port === undefined || port.bridge !== link.bridge)
    return [{ text: `it was not on switch ${nic.link}`, restore }];
  if (!hasVlans(port, link, nic)) return [{ text: 'its VLANs were changed', restore }];
  if (isUp(tap)) return [];
  return [{ text: `${ifname} was down`, restore: () => run('ip', 'link', 'set', 'dev', ifname, 'up') }];
}

/**
 * Removes the ports whose taps no longer exist. The database of Open vSwitch survives a power cut, but taps
 * do not.
 */
async function removeLeftovers(): Promise<void> {
  if ((await findProgram('ovs-vsctl')) === null) return;
  const [rows = []] = await readTables({ Interface: 'name,ifindex' });
  // List the taps after the ports. A port is added after its tap, so a port that is just being added is never
  // mistaken for a leftover.
  const present = new Set(await host_network.interfaces());
  for (const [name, ifindex] of rows) {
    // Keep a port that is in use. The switch may have the device open in another network namespace, as when a
    // test cluster runs on a real host.
    const is_open = Number(membersOf(ifindex)[0]) > 0;
    const tap = String(name);
    if (/^sk[0-9a-f]{12}$/.test(tap) && !present.has(tap) && !is_open) await forget(tap);
  }
}

export function createOpenvswitchNetworkDriver(options: TapOptions = {}): NetworkDriver {
  return {
    ...createTapDriver({ mode: 'openvswitch', check, attach, inspect, forget, has_link_mtu: true }, options),
    mtuOf,
    removeLeftovers,
  };
}
