/**
 * Judges this host's bridges by the results of one exchange of test frames with other hosts. This file does
 * no I/O.
 */

import type { BridgeState } from '../../../../drivers/network/types.ts';
import type { HostProblem, LostBridge } from '../../../../ops/host-problems.ts';
import { uplinkKey } from '../../../../ops/planning/requirements.ts';

/**
 * The result of one host for one bridge. A host takes part only if its bridge has a carrier and the host has
 * sent its frame.
 */
export interface Participant {
  readonly node: string;
  readonly mac: string;
  readonly mtu: number;
  /** The host's link has had several outages recently. */
  readonly is_unsteady?: boolean;
  /** The MAC addresses of the participants whose frames this host has received. */
  readonly heard: readonly string[];
}

export type Verdict =
  | { readonly state: 'works' }
  /** Nothing can be compared, for example because no other host has the bridge. */
  | { readonly state: 'unknown' }
  /** This host reaches no peer, but the peers do not reach each other either, or there is only one peer. */
  | { readonly state: 'all-apart'; readonly peers: readonly string[] }
  /**
   * Only this host has the fault. `is_link` is true if the fault is visible in the state of the host's
   * interfaces.
   */
  | ({ readonly state: 'apart'; readonly is_link: boolean } & LostBridge);

const reachEachOther = (a: Participant, b: Participant): boolean =>
  a !== b && a.heard.includes(b.mac) && b.heard.includes(a.mac);

/**
 * Returns why the bridge cannot reach anything, as a clause for a message. Returns null if its link state
 * shows no fault.
 */
export function linkFault(name: string, bridge: BridgeState | undefined): string | null {
  if (bridge === undefined) return `bridge "${name}" does not exist`;
  if (!bridge.is_up) return `bridge "${name}" is down`;
  if (bridge.uplinks.length === 0) return `bridge "${name}" has no uplink`;
  return bridge.has_carrier ? null : `bridge "${name}" has no carrier on ${bridge.uplinks.join(', ')}`;
}

/** @param own This host's result, or undefined if it could not send its frame. */
export function judgeBridge(
  name: string,
  bridge: BridgeState | undefined,
  own: Participant | undefined,
  peers: readonly Participant[],
): Verdict {
  if (peers.length === 0) return { state: 'unknown' };
  if (own !== undefined && peers.some((peer) => reachEachOther(own, peer))) return { state: 'works' };
  const connected = peers.filter((peer) => peers.some((other) => reachEachOther(peer, other)));
  const fault = linkFault(name, bridge);
  if (fault !== null)
    return connected.length > 0 || peers.length === 1
      ? { state: 'apart', bridge: name, reason: fault, is_certain: true, is_link: true }
      : { state: 'unknown' };
  if (own === undefined) return { state: 'unknown' };
  if (connected.length === 0) return { state: 'all-apart', peers: peers.map(({ node }) => node) };
  const is_one_way = peers.some((peer) => own.heard.includes(peer.mac) || peer.heard.includes(own.mac));
  const names = connected.map(({ node }) => node).join(' and ');
  return {
    state: 'apart',
    bridge: name,
    reason: `bridge "${name}" does not reach ${names}${is_one_way ? ' in both directions' : ''}, which reach each other`,
    is_certain: !is_one_way && bridge?.filters_vlans === false,
    is_link: false,
  };
}

/**
 * Detects a bridge whose MTU has fallen below both its own earlier MTU and the MTU of a peer. Such a bridge
 * passes the test, but drops the large frames of its guests.
 */
export function shrunkenBridge(
  name: string,
  own: Participant | undefined,
  peers: readonly Participant[],
  earlier_mtu = 0,
): LostBridge | null {
  if (own === undefined || own.mtu >= earlier_mtu || !peers.some(({ mtu }) => mtu > own.mtu)) return null;
  const reason = `bridge "${name}" has an MTU of ${own.mtu} instead of its earlier ${earlier_mtu}`;
  return { bridge: name, reason, is_certain: false };
}

/**
 * Returns the problem to report for a verdict, or null. A fault of the link itself, such as a missing
 * carrier, is not reported here, because the checks of whether guests could start on this host already report
 * it.
 */
export function bridgeProblem(name: string, verdict: Verdict, has_worked: boolean): HostProblem | null {
  if (verdict.state === 'works' || verdict.state === 'unknown') return null;
  if (verdict.state === 'apart' && verdict.is_link) return null;
  const reason =
    verdict.state === 'apart'
      ? verdict.reason
      : `bridge "${name}" does not reach ${verdict.peers.join(' or ')}`;
  const check = 'Check the cable, the switch and the VLAN of its uplink.';
  const common = { id: uplinkKey(name), kind: 'path-failing' } as const;
  if (has_worked)
    return { ...common, severity: 'critical', text: `has lost a guest network: ${reason}`, remedy: check };
  return {
    ...common,
    severity: 'warning',
    text: `may cut its guests off: ${reason}`,
    remedy: `${check} If the bridges are separate on purpose, or the switch drops the hosts' own frames, run "skein tag add cluster skein:no-bridge-check:${name.split(':')[0]}".`,
    ...(verdict.state === 'apart' && { avoid: true }),
  };
}
