/**
 * Tests whether one VLAN of an Open vSwitch reaches other hosts, as linux-frames.ts does for Linux bridges.
 * Its name is `SWITCH:VLAN`, with 0 for untagged frames.
 */
import { splitChecked } from '../../config/networks/bridge-checks.ts';
import { run } from './host-commands.ts';
import { membersOf, readTables } from './ovs-tables.ts';
import { isGuestInterface } from './tap.ts';
import { broadcastFrame, derivedMac, listAges, vlanTag } from './test-frames.ts';
import type { BridgeState, TestedBridge, TestedBridges, TestLimit } from './types.ts';

/** The EtherType that IEEE 802 reserves for local experiments. Hosts and guests ignore it. */
const ether_type = '88b5';
/** `ovs-ofctl` offers only the first by default, which a switch may have turned off. */
const openflow_versions = 'OpenFlow10,OpenFlow11,OpenFlow12,OpenFlow13,OpenFlow14,OpenFlow15';

interface Segment {
  readonly parent: string;
  readonly vlan: number;
  readonly state: TestedBridge & { readonly mac: string };
}

/** The state of a switch that cannot be tested. It shows no fault, and no frame is sent on it. */
const untested: BridgeState = {
  is_up: true,
  filters_vlans: true,
  has_script: false,
  uplinks: ['unknown'],
  has_carrier: true,
  mtu: 0,
};

function segmentIn(
  [bridges = [], ports = [], interfaces = []]: readonly unknown[][][],
  name: string,
): Segment | TestLimit {
  const { link, vlan: wanted } = splitChecked(name);
  const [port_uuid, , , tag, is_fake_bridge] = ports.find((row) => row[1] === link) ?? [];
  const [uuid, parent, own_ports, controller, fail_mode, flood_vlans] =
    bridges.find((row) => membersOf(row[2]).includes(String(port_uuid))) ?? [];
  if (uuid === undefined) return { cannot: 'send', reason: 'the switch was not found', is_minor: true };
  // A switch with its own flows need not learn addresses, and a broadcast would bypass those flows.
  if (membersOf(controller).length > 0 || fail_mode === 'secure')
    return { cannot: 'send', reason: 'the switch has a controller or its own flows' };
  const rowsOf = (rows: readonly unknown[][], uuids: ReadonlySet<string>) =>
    rows.filter((row) => uuids.has(String(row[0])));
  const members = rowsOf(ports, new Set(membersOf(own_ports))).flatMap((row) => membersOf(row[2]));
  const uplinks = rowsOf(interfaces, new Set(members)).filter(
    ([, ifname, type]) => type !== 'internal' && !isGuestInterface({ ifname: String(ifname) }),
  );
  const connected = uplinks.filter((row) => row[3] !== 'down');
  const vlan = wanted || (is_fake_bridge === true ? Number(tag) : 0);
  const learns = !membersOf(flood_vlans).includes(String(vlan));
  return {
    parent: String(parent),
    vlan,
    state: {
      ...untested,
      // The switch's own address may be in use on another of its ports, from which the test would move it.
      mac: derivedMac(String(uuid)),
      limit: learns ? undefined : { cannot: 'hear', reason: 'the switch learns no addresses in that VLAN' },
      uplinks: uplinks.map((row) => String(row[1])),
      has_carrier: connected.length > 0,
      carrier_changes: Object.fromEntries(connected.map((row) => [row[1], Number(row[4]) || 0])),
    },
  };
}

export class SwitchFrames {
  readonly #segments = new Map<string, Segment | TestLimit>();

  /** A missing switch is left to the checks of starts and of NICs. The other methods use this listing. */
  async list(names: readonly string[]): Promise<TestedBridges> {
    if (names.length === 0) return {};
    const tables = await readTables({
      Bridge: '_uuid,name,ports,controller,fail_mode,flood_vlans',
      Port: '_uuid,name,interfaces,tag,fake_bridge',
      Interface: '_uuid,name,type,link_state,link_resets',
    }).catch(() => []);
    const states = names.map((name) => {
      const found = segmentIn(tables, name);
      this.#segments.set(name, found);
      return [name, 'state' in found ? found.state : { ...untested, limit: found }];
    });
    return Object.fromEntries(states);
  }

  async send(name: string): Promise<void> {
    const { parent, vlan, state } = this.#segment(name);
    const frame = broadcastFrame(state.mac, `${vlan === 0 ? '' : vlanTag(vlan)}${ether_type}`);
    await run(
      'ovs-ofctl',
      '-O',
      openflow_versions,
      'packet-out',
      parent,
      `in_port=controller packet=${frame} actions=normal`,
    );
  }

  async heard(name: string, within_ms: number): Promise<readonly string[]> {
    const { parent, vlan } = this.#segment(name);
    const { listing, isRecent } = await listAges(within_ms, () => run('ovs-appctl', 'fdb/show', parent));
    return listing.split('\n').flatMap((line) => {
      const [, id, mac = '', age_s] = line.trim().split(/\s+/);
      return Number(id) === vlan && isRecent(Number(age_s)) ? mac : [];
    });
  }

  #segment(name: string): Segment {
    const segment = this.#segments.get(name);
    if (!segment || !('state' in segment)) throw new Error(`switch ${name} cannot be tested`);
    return segment;
  }
}
