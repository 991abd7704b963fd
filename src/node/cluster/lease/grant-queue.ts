/**
 * The leader's bookkeeping for leases, without timers or I/O. Nodes send renewals, the leader confirms its
 * leadership in a quorum round, and then it grants them (docs/internals/fencing.md, "Rules for the leader").
 *
 * - A grant needs a round that began after its renewal arrived, so a deposed leader cannot grant.
 * - A grant names the Raft index at the end of that round, which the node must apply before it starts a
 *   guest.
 * - A barred node gets no grant. The leader bars a node while it acts on that node's failure.
 * - Heartbeats are remembered only in memory, and only for this term.
 * - A renewal from an earlier boot of the node is refused. So is one from a later boot, until it is known
 *   that the earlier one has ended.
 */

import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import type { HaParams } from '../../../config/model.ts';
import type { Machine } from '../../../config/nodes/tables.ts';
import { sameData } from '../../../config/store/canonical.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { HeardNode, LeaseGrant, LeaseRenewal } from '../ha/ha-types.ts';

export type GrantAnswer =
  { readonly ok: true; readonly grant: LeaseGrant } | { readonly ok: false; readonly reason: string };

interface Waiting {
  readonly renewal: LeaseRenewal;
  readonly answer: (answer: GrantAnswer) => void;
}

/**
 * Lease timings from an earlier grant or renewal. The node may still use them until `until_ms`, even if the
 * cluster's are shorter by now.
 */
interface Held {
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
  readonly kill_ms: number;
  readonly until_ms: number;
}

interface Known {
  heard_at_ms: number;
  boot: number;
  machine: Machine | undefined;
  sent_at_ms: number;
  held: readonly Held[];
  live: LeaseRenewal['live'];
  report_index: number | undefined;
  wall_s: number | undefined;
  applied: number;
  /**
   * When the node's applied index last advanced or was up to date, or this leader first heard from this boot.
   */
  progressed_at_ms: number;
}

export interface GrantInput {
  readonly now_ms: number;
  readonly ha: HaParams;
  /** The node's boot number in the Raft log, which rises with each reboot. Null if the node is unknown. */
  readonly logged_boot: number | null;
  /** The leader's own applied index. */
  readonly applied: number;
  /** The machine on which `logged_boot` ran, if the Raft log has it. */
  readonly logged_machine?: Machine | undefined;
  /** Returns why a later boot may not replace the earlier boot yet, or null if it may. */
  readonly successionRefusal?: (earlier: Machine, later: Machine) => string | null;
}

/**
 * No cluster has this many nodes. If more renewals are waiting, something is broken, and the oldest is
 * refused.
 */
export const max_waiting = 1024;

export class GrantQueue {
  readonly #known = new Map<string, Known>();
  readonly #bars = new Map<string, number>();
  #waiting = new Map<string, Waiting>();
  #round: Map<string, Waiting> | null = null;

  /** Queues a renewal for the next quorum round, or refuses it at once. */
  offer(renewal: LeaseRenewal, input: GrantInput, answer: (answer: GrantAnswer) => void): void {
    const known = this.#known.get(renewal.node);
    const refusal = this.#refusal(renewal, known, input);
    if (refusal !== null) {
      answer({ ok: false, reason: refusal });
      return;
    }
    const { node } = renewal;
    const fresh = this.#note(renewal, known, input);
    this.#known.set(node, fresh);
    if (input.now_ms - fresh.progressed_at_ms > horizonMs(input.ha, largest(fresh))) {
      // The node sends heartbeats but no longer applies the Raft log. It acts on an outdated state, so its
      // lease must expire.
      answer({
        ok: false,
        reason: `the node has been stuck at Raft log entry ${renewal.applied} for too long`,
      });
      return;
    }
    fresh.heard_at_ms = input.now_ms;
    const replaced = this.#waiting.get(node);
    this.#waiting.delete(node);
    replaced?.answer({ ok: false, reason: 'superseded by a newer renewal' });
    this.#waiting.set(node, { renewal, answer });
    if (this.#waiting.size > max_waiting) this.#turnAwayOldest();
  }

  #refusal(renewal: LeaseRenewal, known: Known | undefined, input: GrantInput): string | null {
    const { node, boot, sent_at_ms } = renewal;
    if (input.logged_boot === null) return `${node} is not a node of this cluster`;
    const highest = Math.max(input.logged_boot, known?.boot ?? 0);
    if (boot < highest) return `the renewal is from boot ${boot}, but the node is already in boot ${highest}`;
    if (this.#bars.has(node)) return 'the node is being declared lost';
    const earlier = known?.boot === highest ? known.machine : input.logged_machine;
    if (earlier !== undefined && renewal.machine !== undefined) {
      // A cloned host continues from the same boot number as the original, and would appear to own the
      // instances of this boot.
      if (boot === highest && earlier.boot_id !== renewal.machine.boot_id)
        return `boot number ${boot} belongs to another boot of the node`;
      const refusal = input.successionRefusal?.(earlier, renewal.machine) ?? null;
      if (refusal !== null) return refusal;
    }
    // The order is judged by the sender's clock, because the sequence number begins again at 1 when its agent
    // restarts.
    if (known !== undefined && known.boot === boot && sent_at_ms < known.sent_at_ms)
      return 'the renewal arrived out of order';
    return null;
  }

  #note(renewal: LeaseRenewal, known: Known | undefined, input: GrantInput): Known {
    const { now_ms, ha } = input;
    const reported = holdUntil(now_ms, ha, renewal.lease_ms, renewal.guard_slack_ms);
    const granted = holdUntil(now_ms, ha, ha.lease_ms, ha.guard_slack_ms);
    const earlier = known?.held.filter((held) => held.until_ms > now_ms) ?? [];
    const moved =
      known === undefined ||
      known.boot !== renewal.boot ||
      renewal.applied > known.applied ||
      renewal.applied >= input.applied;
    return {
      heard_at_ms: known?.heard_at_ms ?? now_ms,
      boot: renewal.boot,
      machine: renewal.machine,
      sent_at_ms: renewal.sent_at_ms,
      held: withoutRepeats([...earlier, reported, granted]),
      live: known === undefined ? renewal.live : withKnownGuests(renewal.live, known.live),
      report_index: renewal.report_index,
      wall_s: renewal.wall_s,
      applied: renewal.applied,
      progressed_at_ms: moved ? now_ms : known.progressed_at_ms,
    };
  }

  #turnAwayOldest(): void {
    for (const [node, waiting] of this.#waiting) {
      this.#waiting.delete(node);
      waiting.answer({ ok: false, reason: 'too many renewals are waiting' });
      return;
    }
  }

  /**
   * Returns true if renewals are waiting and no round is in progress. The caller must then start a quorum
   * round.
   */
  beginRound(): boolean {
    if (this.#round !== null || this.#waiting.size === 0) return false;
    this.#round = this.#waiting;
    this.#waiting = new Map();
    return true;
  }

  /** Answers all renewals of the round that has ended. `confirmed` is null if the round reached no quorum. */
  endRound(confirmed: { readonly index: number; readonly term: number } | null, ha: HaParams): void {
    const round = this.#round;
    this.#round = null;
    if (round === null) return;
    for (const [node, { renewal, answer }] of round) {
      if (confirmed === null) answer({ ok: false, reason: 'no quorum' });
      else if (this.#bars.has(node)) answer({ ok: false, reason: 'the node is being declared lost' });
      else if ((this.#known.get(node)?.boot ?? 0) > renewal.boot)
        answer({ ok: false, reason: 'the node has rebooted since' });
      else {
        const { sequence, sent_at_ms } = renewal;
        const { lease_ms, guard_slack_ms } = ha;
        answer({ ok: true, grant: { sequence, sent_at_ms, ...confirmed, lease_ms, guard_slack_ms } });
      }
    }
  }

  /**
   * Refuses all grants to the node until the returned function is called. If there are several bars, all must
   * be lifted.
   */
  bar(node: string): () => void {
    this.#bars.set(node, (this.#bars.get(node) ?? 0) + 1);
    let lifted = false;
    return () => {
      if (lifted) return;
      lifted = true;
      const left = (this.#bars.get(node) ?? 1) - 1;
      if (left > 0) this.#bars.set(node, left);
      else this.#bars.delete(node);
    };
  }

  /** The last heartbeat of each node that has renewed its lease in this term. */
  heard(): ReadonlyMap<string, HeardNode> {
    return new Map(
      [...this.#known].map(([uuid, known]) => [
        uuid,
        {
          uuid,
          heard_at_ms: known.heard_at_ms,
          boot: known.boot,
          ...(known.machine && { machine: known.machine }),
          ...largest(known),
          ...(known.report_index !== undefined && { report_index: known.report_index }),
        },
      ]),
    );
  }

  live(now_ms: number): ReadonlyMap<string, LiveNode> {
    return new Map([...this.#known].map(([uuid, known]) => [uuid, liveNode(known, now_ms)]));
  }

  /** The last report of the node in this boot. */
  reportOf(node: string, boot: number): LeaseRenewal['live'] | undefined {
    const known = this.#known.get(node);
    return known?.boot === boot ? known.live : undefined;
  }

  liveOf(node: string, now_ms: number): LiveNode | undefined {
    const known = this.#known.get(node);
    return known && liveNode(known, now_ms);
  }

  /** Call it when the leadership is lost. It refuses all waiting renewals, and forgets everything. */
  clear(): void {
    for (const batch of [this.#waiting, this.#round]) {
      for (const { answer } of batch?.values() ?? []) answer({ ok: false, reason: 'no longer the leader' });
    }
    this.#waiting = new Map();
    this.#round = null;
    this.#known.clear();
    this.#bars.clear();
  }
}

/**
 * Reuses the previous array of guests if its contents are equal, because repair and placement cache results
 * by its identity.
 */
function withKnownGuests(live: LeaseRenewal['live'], known: LeaseRenewal['live']): LeaseRenewal['live'] {
  return live !== known && sameData(known.guests, live.guests) ? { ...live, guests: known.guests } : live;
}

function liveNode({ live, boot, heard_at_ms, wall_s }: Known, now_ms: number): LiveNode {
  return { ...live, boot, age_ms: now_ms - heard_at_ms, ...(wall_s !== undefined && { wall_s }) };
}

/**
 * After the failover timeout that follows from these timings, the node can no longer be using them, even if
 * its clock is slow.
 */
function holdUntil(now_ms: number, ha: HaParams, lease_ms: number, guard_slack_ms: number): Held {
  const held = { lease_ms, guard_slack_ms, kill_ms: ha.kill_ms };
  return { ...held, until_ms: now_ms + horizonMs(ha, held) };
}

function withoutRepeats(all: readonly Held[]): readonly Held[] {
  const kept = new Map<string, Held>();
  for (const held of all) kept.set(`${held.lease_ms}/${held.guard_slack_ms}/${held.kill_ms}`, held);
  return [...kept.values()];
}

function largest(known: Known): Pick<HeardNode, 'lease_ms' | 'guard_slack_ms' | 'kill_ms'> {
  return {
    lease_ms: Math.max(...known.held.map((held) => held.lease_ms)),
    guard_slack_ms: Math.max(...known.held.map((held) => held.guard_slack_ms)),
    kill_ms: Math.max(...known.held.map((held) => held.kill_ms)),
  };
}
