/**
 * When a node's loss may be acted upon, and how well a node is (docs/internals/fencing.md, "Evidence"). Pure. An operator's `offline`
 * flag, a closed connection or a failed call are no evidence, whatever they look like.
 */
import { byUuid } from '../../../config/by-uuid.ts';
import { type HeldLease, horizonMs } from '../../../config/ha/failover-timeout.ts';
import { loggedLease } from '../../../config/ha/fencing.ts';
import type { Evidence, HaParams, Instance, Node } from '../../../config/model.ts';
import { suspect_at } from '../lease/node-lease.ts';
import { durationText } from './duration-text.ts';
import type { HaView, HeardNode } from './ha-types.ts';

export type EvidenceView = Pick<
  HaView,
  | 'now_ms'
  | 'leader_since_ms'
  | 'earlier_grants_ms'
  | 'joined_ms'
  | 'leader'
  | 'ha'
  | 'nodes'
  | 'heard'
  | 'unseen'
  | 'no_power'
>;

/**
 * Evidence that what ran on `node` under `boot` (default: the boot in the log) runs no more, or null.
 * `boot`: it renewed with a higher boot number. `horizon`: T has passed since the last renewal that may have been
 * granted, which is an earlier leader's if this one heard none (rules 5 and 6). Neither counts for a node not seen since the
 * cluster was recovered (docs/internals/consensus.md): the lost voters may have given it leases, boots and instances that no log here
 * tells of. `word`: an operator says that such a node is off; or, once T has passed, that any node is. `power`: its out-of-band program says that it has none,
 * asked while it was silent; that counts for any node, since all that a host ran is over without power.
 */
export function evidenceFor(view: EvidenceView, node_uuid: string, boot?: number): Evidence | null {
  const node = byUuid(view.nodes, node_uuid);
  if (node === undefined) return null;
  const heard = view.heard.get(node_uuid);
  const proof = view.no_power?.get(node_uuid);
  if (proof !== undefined && proof.boot >= (boot ?? node.boot) && isSuspect(view, node_uuid))
    return { kind: 'power', text: proof.text };
  const confirmed = confirmedOff(view, node, boot ?? node.boot);
  if (confirmed !== null) return confirmed;
  const word = view.unseen?.get(node_uuid);
  if (word !== undefined) {
    // Whoever is heard is not off, whatever was said; that it was seen is about to be recorded.
    if (!word || heard?.heard_at_ms != null) return null;
    return {
      kind: 'word',
      text: `an operator confirmed that ${node.name} is powered off, after a cluster recovery`,
    };
  }
  const of_boot = boot ?? node.boot;
  const seen_boot = Math.max(node.boot, heard?.boot ?? 0);
  if (seen_boot > of_boot) {
    return { kind: 'boot', text: `${node.name} has rebooted (boot ${of_boot}, now ${seen_boot})` };
  }
  // Its keeper may let guests run on without a lease.
  if (node.disarmed !== undefined) return null;
  const silent_ms = silentMs(view, node_uuid) + silentBeforeElectionMs(view, node_uuid);
  const horizon_ms = waitFor(view, node);
  if (silent_ms < horizon_ms) return null;
  const since = heard?.heard_at_ms == null ? ' since the previous leader was last heard' : '';
  return {
    kind: 'horizon',
    text: `${node.name} is down: no heartbeat for ${durationText(silent_ms)}${since} (failover timeout: ${durationText(horizon_ms)})`,
  };
}

/** The same of one instance: its keeper may have signed that this epoch is over. After a recovery that log may be of old. */
export function evidenceOn(view: EvidenceView, instance: Instance): Evidence | null {
  const { owner, released } = instance;
  if (released?.epoch === owner.epoch && view.unseen?.has(owner.node) !== true)
    return { kind: 'released', text: released.text };
  return evidenceFor(view, owner.node, owner.boot);
}

/**
 * An operator's word on this boot, or a later one, once the node has been silent for T: a host that is alive after all
 * has come back by then, or its guests with a guard are ended.
 */
export function confirmedOff(view: EvidenceView, node: Node, of_boot: number): Evidence | null {
  const { uuid, name, word } = node;
  if (word === undefined || word.boot < of_boot) return null;
  const silent_ms = silentMs(view, uuid);
  if (silent_ms < waitFor(view, node)) return null;
  const why = word.text === '' ? '' : ` (${word.text})`;
  return {
    kind: 'word',
    text: `${word.by} confirmed that ${name} is powered off in boot ${word.boot}${why}; no heartbeat for ${durationText(silent_ms)}`,
  };
}

/** Heard recently enough for new work, in its logged boot, and meant to run guests. */
export function isHealthy(view: EvidenceView, node: Node): boolean {
  if (node.offline || !node.vm_capable) return false;
  if (node.health !== 'member' && node.health !== 'returning') return false;
  return view.heard.get(node.uuid)?.boot === node.boot && !isSuspect(view, node.uuid);
}

/** Not heard for 0.3 L. A new leader gives everybody that long from its election. */
export function isSuspect(view: EvidenceView, node_uuid: string): boolean {
  const since_ms = heardSinceMs(view, node_uuid);
  return view.now_ms - since_ms > suspect_at * view.ha.lease_ms;
}

/** For how long this leader has not heard the node; since its election or the node's joining, if never. */
export function silentMs(view: EvidenceView, node_uuid: string): number {
  return view.now_ms - heardSinceMs(view, node_uuid);
}

/**
 * For how long before its election this leader knows that a node got no lease. The limit leaves live nodes the time to
 * report after a long period without a leader.
 */
function silentBeforeElectionMs(view: EvidenceView, node_uuid: string): number {
  const { leader_since_ms, earlier_grants_ms = leader_since_ms } = view;
  if (heardSinceMs(view, node_uuid) > leader_since_ms || view.heard.has(node_uuid)) return 0;
  return Math.min(Math.max(0, leader_since_ms - earlier_grants_ms), suspect_at * view.ha.lease_ms);
}

function heardSinceMs(view: EvidenceView, node_uuid: string): number {
  const heard = view.heard.get(node_uuid);
  const since_ms = Math.max(heard?.heard_at_ms ?? view.leader_since_ms, view.leader_since_ms);
  // Nobody is silent before he has joined.
  return Math.max(since_ms, view.joined_ms?.get(node_uuid) ?? since_ms);
}

/** T of this node by the leader's clock: longer by as much as that is known to run faster than the node's. */
function waitFor({ ha, heard, nodes, leader }: EvidenceView, node: Node): number {
  const rateOf = ({ ailing }: Node) => 1 + (ailing?.clock_off ?? 0);
  const own = leader === undefined ? undefined : byUuid(nodes, leader);
  const faster = (own === undefined ? 1 : rateOf(own)) / rateOf(node);
  return Math.ceil(Math.max(1, faster) * horizonMs(ha, heldBy(ha, node, heard.get(node.uuid))));
}

/** The larger of what the node may still hold and what is set now. */
function heldBy(ha: HaParams, node: Node, heard: HeardNode | undefined): HeldLease {
  const logged = loggedLease(ha, node);
  return {
    lease_ms: Math.max(logged.lease_ms, heard?.lease_ms ?? 0),
    guard_slack_ms: Math.max(logged.guard_slack_ms, heard?.guard_slack_ms ?? 0),
    kill_ms: Math.max(logged.kill_ms, heard?.kill_ms ?? 0),
  };
}
