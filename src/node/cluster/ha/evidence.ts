/**
 * Pure functions that judge whether a node is healthy, and whether there is evidence: proof that its guests
 * have stopped, so that they may start elsewhere (docs/internals/fencing.md, "Evidence"). The `offline` flag,
 * a closed connection and a failed call are never evidence.
 *
 * A heartbeat is a renewal of the node's lease. A host stops its HA-managed guests when its lease expires,
 * and the failover timeout is long enough for that. The exception is a disarmed host, on which HA is
 * temporarily switched off. A node's `boot` number rises with each reboot.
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
  | 'waiting_boots_ms'
>;

/**
 * Returns evidence that the guests which the node ran in `boot` have stopped, or null. `boot` defaults to the
 * boot number in the Raft log. `horizon` covers only HA-managed guests, which the caller must check. The
 * kinds are:
 *
 * - `boot`: The leader has accepted a higher boot number of the node. See {@link successionRefusal}.
 * - `horizon`: The failover timeout has passed since the last renewal that may have been granted, by an
 *   earlier leader if this one has received none.
 * - `word`: An administrator confirmed that the node is off, and the failover timeout has passed.
 * - `power`: The node's out-of-band program reported no power while the node was unreachable. This is valid
 *   for any node, because a host without power runs nothing.
 *
 * A node that has not been seen since a `cluster recover` gives neither `boot` nor `horizon`, because the
 * lost voters may have given it leases, boots and instances that this Raft log lacks
 * (docs/internals/consensus.md). If it was confirmed off for that recovery, `word` is valid at once.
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
    // A heartbeat refutes the confirmation that the node is off. The Raft log will soon record that it was
    // seen.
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
  // While HA is disarmed, the node may keep its guests running without a lease, so the timeout proves
  // nothing.
  if (node.disarmed !== undefined) return null;
  // The host has rebooted, and its new boot will be accepted with a later lease renewal, so it need not be
  // declared lost.
  if (hasWaitingBoot(view, node_uuid)) return null;
  const silent_ms = withoutGrantMs(view, node_uuid);
  const horizon_ms = waitFor(view, node);
  if (silent_ms < horizon_ms) return null;
  const since = heard?.heard_at_ms == null ? ' since the previous leader was last heard' : '';
  return {
    kind: 'horizon',
    text: `${node.name} is down: no heartbeat for ${durationText(silent_ms)}${since} (failover timeout: ${durationText(horizon_ms)})`,
  };
}

/**
 * Returns why a higher boot number may not count yet, or null. It proves that the earlier boot has ended only
 * if it comes from the same machine, because a copy of the host's disks reports one too.
 */
export function successionRefusal(
  view: EvidenceView,
  node: Node,
  match: 'unproven' | 'other-machine',
): string | null {
  if (match === 'other-machine')
    return confirmedOff(view, node, node.boot) === null
      ? `${node.name} was on another machine, which is not confirmed to be powered off`
      : null;
  // In a cluster of one node, a copy and its original would never be in contact, so waiting would prove
  // nothing.
  if (view.nodes.length === 1 || withoutGrantMs(view, node.uuid) >= waitFor(view, node)) return null;
  return `the machine of ${node.name} has no identity, so its earlier boot may still hold a lease`;
}

/**
 * Whether the node has rebooted, and its new boot is only waiting for the failover timeout before it is
 * accepted.
 */
export function hasWaitingBoot(
  view: Pick<EvidenceView, 'now_ms' | 'ha' | 'waiting_boots_ms'>,
  node_uuid: string,
): boolean {
  const asked_ms = view.waiting_boots_ms?.get(node_uuid);
  return asked_ms !== undefined && view.now_ms - asked_ms <= suspect_at * view.ha.lease_ms;
}

/**
 * Like {@link evidenceFor}, for one instance. It also accepts `released`: the keeper (the host's supervisor
 * process) has signed that it stopped the guest of the current ownership epoch. That is ignored for a node
 * that has not been seen since a recovery, because the recovered Raft log may be out of date.
 */
export function evidenceOn(view: EvidenceView, instance: Instance): Evidence | null {
  const { owner, released } = instance;
  if (released?.epoch === owner.epoch && view.unseen?.has(owner.node) !== true)
    return { kind: 'released', text: released.text };
  return evidenceFor(view, owner.node, owner.boot);
}

/**
 * Returns evidence if an administrator confirmed that the node is off in this boot or a later one, and it has
 * been unreachable for the failover timeout. If the confirmation was a mistake, the host has by then either
 * come back or stopped its HA-managed guests, unless it is disarmed. For a disarmed host, and for guests that
 * are not HA-managed, safety depends on the confirmation alone.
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

/**
 * Whether the node may run guests, is neither offline nor lost, and has a recent heartbeat from the boot in
 * the Raft log. It may still be drained or degraded.
 */
export function isHealthy(view: EvidenceView, node: Node): boolean {
  if (node.offline || !node.vm_capable) return false;
  if (node.health !== 'member' && node.health !== 'returning') return false;
  return view.heard.get(node.uuid)?.boot === node.boot && !isSuspect(view, node.uuid);
}

/** Whether the node has sent no heartbeat for 30 % of a lease. A new leader counts from its election. */
export function isSuspect(view: EvidenceView, node_uuid: string): boolean {
  const since_ms = heardSinceMs(view, node_uuid);
  return view.now_ms - since_ms > suspect_at * view.ha.lease_ms;
}

/**
 * Returns the time since the node's last heartbeat. Without one, it counts from the election or the node's
 * joining.
 */
export function silentMs(view: EvidenceView, node_uuid: string): number {
  return view.now_ms - heardSinceMs(view, node_uuid);
}

/** Returns the time for which the node has received no lease from any leader. */
function withoutGrantMs(view: EvidenceView, node_uuid: string): number {
  return silentMs(view, node_uuid) + silentBeforeElectionMs(view, node_uuid);
}

/**
 * Returns how long before its election this leader knows that the node got no lease. The result is capped, so
 * that live nodes have time to report after a long period without a leader.
 */
function silentBeforeElectionMs(view: EvidenceView, node_uuid: string): number {
  const { leader_since_ms, earlier_grants_ms = leader_since_ms } = view;
  if (heardSinceMs(view, node_uuid) > leader_since_ms || view.heard.has(node_uuid)) return 0;
  return Math.min(Math.max(0, leader_since_ms - earlier_grants_ms), suspect_at * view.ha.lease_ms);
}

function heardSinceMs(view: EvidenceView, node_uuid: string): number {
  const heard = view.heard.get(node_uuid);
  const since_ms = Math.max(heard?.heard_at_ms ?? view.leader_since_ms, view.leader_since_ms);
  // A node that joined after the election cannot have missed heartbeats before it joined.
  return Math.max(since_ms, view.joined_ms?.get(node_uuid) ?? since_ms);
}

/**
 * Returns the node's failover timeout on the leader's clock. If that clock is known to run faster than the
 * node's, the timeout grows by the same ratio, so that it cannot end before the node has stopped its guests.
 */
function waitFor({ ha, heard, nodes, leader }: EvidenceView, node: Node): number {
  const rateOf = ({ ailing }: Node) => 1 + (ailing?.clock_off ?? 0);
  const own = leader === undefined ? undefined : byUuid(nodes, leader);
  const faster = (own === undefined ? 1 : rateOf(own)) / rateOf(node);
  return Math.ceil(Math.max(1, faster) * horizonMs(ha, longestLease(ha, node, heard.get(node.uuid))));
}

/**
 * For each lease duration, returns the larger of the current setting and the value that the node may still be
 * using.
 */
function longestLease(ha: HaParams, node: Node, heard: HeardNode | undefined): HeldLease {
  const logged = loggedLease(ha, node);
  return {
    lease_ms: Math.max(logged.lease_ms, heard?.lease_ms ?? 0),
    guard_slack_ms: Math.max(logged.guard_slack_ms, heard?.guard_slack_ms ?? 0),
    kill_ms: Math.max(logged.kill_ms, heard?.kill_ms ?? 0),
  };
}
