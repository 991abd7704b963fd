/** Tests whether a Linux bridge, or one of its VLANs, reaches other hosts (see bridge-frames.ts). */
import { splitChecked } from '../../config/networks/bridge-checks.ts';
import { findProgram } from '../process/program-path.ts';
import { listed } from './host-commands.ts';
import { arpFrames, derivedMac, listAges, type Transmission, transmit, vlanTag } from './test-frames.ts';
import type { BridgeState, Bridges, TestedBridge, TestedBridges, TestLimit } from './types.ts';

interface ForwardingEntry {
  readonly mac: string;
  readonly ifname: string;
  /** The seconds since the last frame from that address. */
  readonly updated?: number;
}

interface VlanRange {
  readonly vlan: number;
  readonly vlanEnd?: number;
  readonly flags?: readonly string[];
}

/** The VLANs of each bridge and port, by its name. */
type PortVlans = ReadonlyMap<string, readonly VlanRange[]>;

interface Plan {
  readonly state: TestedBridge;
  readonly transmissions: readonly Transmission[];
}

async function listVlans(): Promise<PortVlans> {
  const ports = await listed<{ ifname: string; vlans: VlanRange[] }>('bridge', '-compressvlans', 'vlan');
  return new Map(ports.map(({ ifname, vlans }) => [ifname, vlans]));
}

const flagsOf = (vlans: PortVlans, port: string, id: number): readonly string[] | undefined =>
  vlans
    .get(port)
    ?.filter(({ vlan, vlanEnd = vlan }) => vlan <= id && id <= vlanEnd)
    .map(({ flags = [] }) => flags)[0];

/**
 * The bridge's own interface is rarely a member of a guest's VLAN, so the frames go straight to the uplinks.
 * An uplink that lacks the VLAN gets them tagged, as it would get the frames of a guest that started here.
 */
function onUplinks(bridge: BridgeState, vlans: PortVlans, vlan: number, mac: string): Transmission[] {
  return (bridge.forwarding ?? []).map((device) => {
    const is_untagged = flagsOf(vlans, device, vlan)?.includes('Egress Untagged');
    return { device, frames: arpFrames(mac, is_untagged ? '' : vlanTag(vlan, bridge.vlan_protocol)) };
  });
}

const learningLimit = ({ learns }: BridgeState): TestLimit | undefined =>
  learns === false ? { cannot: 'hear', reason: 'it does not learn addresses on its uplink' } : undefined;

function planBridge(name: string, bridge: BridgeState, vlans: PortVlans): Plan {
  const { mac = '', filters_vlans, default_vlan = 0 } = bridge;
  const transmissions = [{ device: name, frames: arpFrames(mac) }];
  // Guests without a VLAN are in the bridge's default one, which its own interface may have left.
  if (filters_vlans && !flagsOf(vlans, name, default_vlan)?.includes('PVID')) {
    const direct = onUplinks(bridge, vlans, default_vlan, mac);
    transmissions.push(...direct.filter(({ device }) => flagsOf(vlans, device, default_vlan)));
  }
  return { state: { ...bridge, limit: learningLimit(bridge) }, transmissions };
}

function vlanLimit(bridge: BridgeState, vlans: PortVlans, vlan: number): TestLimit | undefined {
  if (!bridge.filters_vlans) return { cannot: 'send', reason: 'it does not filter VLANs', is_minor: true };
  if (bridge.learns !== false && bridge.uplinks.some((port) => flagsOf(vlans, port, vlan))) return undefined;
  const reason = `its uplink gets VLAN ${vlan} only when a guest needs it`;
  return { cannot: 'hear', reason, ...learningLimit(bridge), is_minor: true };
}

function planVlan(bridge: BridgeState, vlans: PortVlans, vlan: number): Plan {
  // The check of the whole bridge accepts the bridge's address in any VLAN, so these frames need another one.
  const mac = derivedMac(bridge.mac ?? '');
  return {
    // The check of the whole bridge already reports a link that flaps.
    state: { ...bridge, mac, carrier_changes: {}, limit: vlanLimit(bridge, vlans, vlan) },
    transmissions: onUplinks(bridge, vlans, vlan, mac),
  };
}

export class LinuxFrames {
  readonly #transmissions = new Map<string, readonly Transmission[]>();

  /** A missing bridge has no entry. `send` uses this listing. */
  async list(names: readonly string[], bridges: Bridges): Promise<TestedBridges> {
    const vlans: PortVlans = names.some((name) => bridges[name]?.filters_vlans)
      ? await listVlans()
      : new Map();
    const has_perl = (await findProgram('perl')) !== null;
    const found: Record<string, TestedBridge> = {};
    for (const name of names) {
      const { link, vlan } = splitChecked(name);
      const bridge = bridges[link];
      if (bridge === undefined) continue;
      const plan = vlan === null ? planBridge(name, bridge, vlans) : planVlan(bridge, vlans, vlan);
      this.#transmissions.set(name, plan.transmissions);
      const reason = 'the package perl-base is not installed';
      const limit: TestLimit = { cannot: 'send', reason, is_minor: vlan !== null };
      found[name] = has_perl ? plan.state : { ...plan.state, limit };
    }
    return found;
  }

  async send(name: string): Promise<void> {
    await transmit(this.#transmissions.get(name) ?? []);
  }

  async heard(name: string, within_ms: number, uplinks: readonly string[]): Promise<readonly string[]> {
    const { link, vlan } = splitChecked(name);
    const filter = ['br', link, ...(vlan === null ? [] : ['vlan', String(vlan)]), 'dynamic'];
    const { listing, isRecent } = await listAges(within_ms, () =>
      listed<ForwardingEntry>('bridge', '-s', 'fdb', 'show', ...filter),
    );
    return listing
      .filter(({ ifname, updated = Infinity }) => uplinks.includes(ifname) && isRecent(updated))
      .map(({ mac }) => mac);
  }
}
