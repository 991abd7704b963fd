/**
 * Tests whether one VLAN of an Open vSwitch reaches other hosts, as bridge-frames.ts does for Linux bridges.
 * Its name is `SWITCH:VLAN`, with 0 for untagged frames.
 */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from './host-commands.ts';
import { membersOf, readTables } from './ovs-tables.ts';
import { isGuestInterface } from './tap.ts';
import type { BridgeState, Bridges } from './types.ts';

/** The other switches need this long to update their tables from the flows that they have cached. */
const learn_ms = 1_000;
/** The EtherType that IEEE 802 reserves for local experiments. Hosts and guests ignore it. */
const ether_type = '88b5';

export const isSwitchVlan = (name: string): boolean => name.includes(':');

interface Segment {
  readonly parent: string;
  readonly vlan: number;
  readonly state: BridgeState & { readonly mac: string };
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
): Segment | null {
  const [link, vlan] = name.split(':');
  const [port_uuid, , , tag, is_fake_bridge] = ports.find((row) => row[1] === link) ?? [];
  const [uuid, parent, own_ports, controller, fail_mode] =
    bridges.find((row) => membersOf(row[2]).includes(String(port_uuid))) ?? [];
  // A switch with its own flows need not learn addresses, and a broadcast would bypass those flows.
  if (uuid === undefined || membersOf(controller).length > 0 || fail_mode === 'secure') return null;
  const rowsOf = (rows: readonly unknown[][], uuids: ReadonlySet<string>) =>
    rows.filter((row) => uuids.has(String(row[0])));
  const members = rowsOf(ports, new Set(membersOf(own_ports))).flatMap((row) => membersOf(row[2]));
  const uplinks = rowsOf(interfaces, new Set(members)).filter(
    ([, ifname, type]) => type !== 'internal' && !isGuestInterface({ ifname: String(ifname) }),
  );
  const connected = uplinks.filter((row) => row[3] !== 'down');
  // The switch's own address may be in use on another of its ports, from which the test would move it.
  const digest = createHash('sha256').update(String(uuid)).digest('hex');
  return {
    parent: String(parent),
    vlan: Number(vlan) || (is_fake_bridge === true ? Number(tag) : 0),
    state: {
      ...untested,
      mac: `02${digest.slice(0, 10).replace(/../g, ':$&')}`,
      uplinks: uplinks.map((row) => String(row[1])),
      has_carrier: connected.length > 0,
      carrier_changes: Object.fromEntries(connected.map((row) => [row[1], Number(row[4]) || 0])),
    },
  };
}

export class SwitchFrames {
  readonly #segments = new Map<string, Segment | null>();

  /** A missing switch is left to the checks of starts and of NICs. The other methods use this listing. */
  async list(names: readonly string[]): Promise<Bridges> {
    if (names.length === 0) return {};
    const tables = await readTables({
      Bridge: '_uuid,name,ports,controller,fail_mode',
      Port: '_uuid,name,interfaces,tag,fake_bridge',
      Interface: '_uuid,name,type,link_state,link_resets',
    }).catch(() => []);
    for (const name of names) this.#segments.set(name, segmentIn(tables, name));
    return Object.fromEntries(names.map((name) => [name, this.#segments.get(name)?.state ?? untested]));
  }

  async send(name: string): Promise<void> {
    const { parent, vlan, state } = this.#segment(name);
    const tag = vlan === 0 ? '' : `8100${vlan.toString(16).padStart(4, '0')}`;
    const frame = `ffffffffffff${state.mac.replaceAll(':', '')}${tag}${ether_type}${'00'.repeat(46)}`;
    await run('ovs-ofctl', 'packet-out', parent, `in_port=controller packet=${frame} actions=normal`);
    await sleep(learn_ms);
  }

  async heard(name: string, within_ms: number): Promise<readonly string[]> {
    const { parent, vlan } = this.#segment(name);
    return (await run('ovs-appctl', 'fdb/show', parent)).split('\n').flatMap((line) => {
      const [, id, mac = '', age_s] = line.trim().split(/\s+/);
      return Number(id) === vlan && 1000 * Number(age_s) <= within_ms ? mac : [];
    });
  }

  #segment(name: string): Segment {
    const segment = this.#segments.get(name);
    if (!segment) throw new Error(`switch ${name} cannot be tested`);
    return segment;
  }
}
