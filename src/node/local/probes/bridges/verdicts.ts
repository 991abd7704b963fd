/**
 * Judges this host's bridges by the results of one exchange of test frames with other hosts. This file does
 * no I/O.
 */

import { splitChecked } from '../../../../config/networks/bridge-checks.ts';
import type { BridgeState, TestedBridge } from '../../../../drivers/network/types.ts';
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
  /** The host cannot tell which frames arrive, so only its own frames are evidence. */
  readonly is_deaf?: boolean;
  /** The host runs release 0.3.0, whose frames a bond in the mode balance-alb sends from other addresses. */
  readonly may_change_source?: boolean;
  /** The MAC addresses of the participants whose frames this host has received. */
  readonly heard: readonly string[];
}

export type Verdict =
  | { readonly state: 'works' }
  /**
   * The check cannot tell, for example because no other host has the bridge. `reason` is a clause about the
   * bridge. `is_harmless` is true if that is no sign of a fault, and `needs_action` if the administrator can
   * make the check possible on this host.
   */
  | {
      readonly state: 'unknown';
      readonly reason: string;
      readonly is_harmless?: boolean;
      readonly needs_action?: boolean;
    }
  /** This host reaches no peer, but the peers do not reach each other either, or there is only one peer. */
  | { readonly state: 'all-apart'; readonly peers: readonly string[] }
  /**
   * Only this host has the fault. `is_link` is true if the fault is visible in the state of the host's
   * interfaces.
   */
  | ({ readonly state: 'apart'; readonly is_link: boolean } & LostBridge);

/** A bridge does not learn its own address, which cloned hosts may share. */
const canCompare = (a: Participant, b: Participant): boolean => a.mac !== b.mac && !(a.is_deaf && b.is_deaf);

const misses = (a: Participant, b: Participant): boolean => !a.is_deaf && !a.heard.includes(b.mac);

const reachEachOther = (a: Participant, b: Participant): boolean =>
  canCompare(a, b) && !misses(a, b) && !misses(b, a);

const unknown = (reason: string): Verdict => ({ state: 'unknown', reason });
const no_peer = 'no other node could test it';

/** The verdict of a host that has no peer with which it can compare its result. */
function withoutComparison(bridge: TestedBridge | undefined, reason: string): Verdict {
  if (bridge?.limit === undefined) return unknown(reason);
  const { limit } = bridge;
  return { state: 'unknown', reason: limit.reason, is_harmless: true, needs_action: !limit.is_minor };
}

function judgeLinkFault(name: string, reason: string, peers: readonly Participant[]): Verdict {
  const pairs = peers.flatMap((a) => peers.filter((b) => canCompare(a, b)).map((b) => [a, b] as const));
  if (peers.length === 0) return unknown(reason);
  // Peers that cannot test each other at least have a carrier.
  return pairs.length === 0 || pairs.some(([a, b]) => reachEachOther(a, b))
    ? { state: 'apart', bridge: name, reason, is_certain: true, is_link: true }
    : unknown(`${reason}, and the other nodes do not reach each other`);
}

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
  bridge: TestedBridge | undefined,
  own: Participant | undefined,
  peers: readonly Participant[],
): Verdict {
  if (own !== undefined && peers.some((peer) => reachEachOther(own, peer))) return { state: 'works' };
  const fault = linkFault(name, bridge);
  if (fault !== null) return judgeLinkFault(name, fault, peers);
  if (own === undefined) return withoutComparison(bridge, 'the host could not send or look for test frames');
  const compared = peers.filter((peer) => canCompare(own, peer));
  if (compared.length === 0)
    return withoutComparison(
      bridge,
      peers.length === 0 ? no_peer : 'it has the same MAC address on other nodes',
    );
  const connected = peers.filter((peer) => peers.some((other) => reachEachOther(peer, other)));
  if (connected.length === 0) {
    const older = compared.find((peer) => peer.may_change_source && peer.heard.includes(own.mac));
    return older
      ? unknown(`a bond may change the test frames of ${older.node}, which runs an older release`)
      : { state: 'all-apart', peers: compared.map(({ node }) => node) };
  }
  const is_one_way = peers.some((peer) => own.heard.includes(peer.mac) || peer.heard.includes(own.mac));
  const names = connected.map(({ node }) => node).join(' and ');
  return {
    state: 'apart',
    bridge: name,
    reason: `bridge "${name}" does not reach ${names}${is_one_way ? ' in both directions' : ''}, which reach each other`,
    is_certain: !is_one_way && !own.is_deaf && bridge?.filters_vlans === false,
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

/** Returns the fault as a clause for a message. */
export const reasonOf = (
  name: string,
  verdict: Extract<Verdict, { state: 'apart' | 'all-apart' }>,
): string =>
  verdict.state === 'apart'
    ? verdict.reason
    : `bridge "${name}" does not reach ${verdict.peers.join(' or ')}`;

/**
 * Returns the problem to report for a verdict, or null. A fault of the link itself, such as a missing
 * carrier, is not reported here, because the checks of whether guests could start on this host already report
 * it.
 */
export function bridgeProblem(name: string, verdict: Verdict, has_worked: boolean): HostProblem | null {
  if (verdict.state === 'works') return null;
  const turn_off = `run "skein tag add cluster skein:no-bridge-check:${splitChecked(name).link}"`;
  if (verdict.state === 'unknown') {
    if (!verdict.needs_action) return null;
    return {
      id: `bridge-check/${name}`,
      kind: 'path-failing',
      severity: 'warning',
      text: `cannot tell whether bridge "${name}" reaches other nodes, because ${verdict.reason}`,
      remedy: `Guests stay on the host if the switch cuts this bridge off. To accept that, ${turn_off}.`,
    };
  }
  if (verdict.state === 'apart' && verdict.is_link) return null;
  const reason = reasonOf(name, verdict);
  const check = 'Check the cable, the switch and the VLAN of its uplink.';
  const common = { id: uplinkKey(name), kind: 'path-failing' } as const;
  if (has_worked)
    return { ...common, severity: 'critical', text: `has lost a guest network: ${reason}`, remedy: check };
  return {
    ...common,
    severity: 'warning',
    text: `may cut its guests off: ${reason}`,
    remedy: `${check} If the bridges are separate on purpose, or the switch drops the hosts' own frames, ${turn_off}.`,
    ...(verdict.state === 'apart' && { avoid: true }),
  };
}
