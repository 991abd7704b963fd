/**
 * The node's side of its lease, which is its permission to run HA-managed guests. It renews the lease every
 * `renew_ms`, directly or through a peer that still reaches the leader. It gives each new deadline to the
 * keeper (the supervisor process that fences the guests), and it says whether a guest may start now.
 */

import type { HaParams } from '../../../config/model.ts';
import type { Machine } from '../../../config/nodes/tables.ts';
import type { ReplicaApi } from '../../../consensus/api.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { LeaseGrant, LeaseRenewal, LeaseStage, SentRenewal } from '../ha/ha-types.ts';
import { createHostReport, type HostReportDeps } from './host-report.ts';
import { createNodeLease, nextFenceAtMs, renewalIntervalMs } from './node-lease.ts';

export interface LeaseLoopDeps extends HostReportDeps {
  readonly replica: Pick<ReplicaApi, 'status' | 'on'>;
  readonly mesh: Pick<Mesh, 'call' | 'isUp'>;
  readonly node_uuid: string;
  readonly boot: number;
  readonly machine?: Machine;
  readonly self_member: number;
  peers(): readonly number[];
  ha(): HaParams;
  /** Whether every possible leader accepts a renewal without the host's report. The default is false. */
  mayOmitReport?(): boolean;
  /**
   * Whether the cluster's feature level has adaptive timing, which sends fewer extra renewals. The default is
   * false.
   */
  isAdaptive?(): boolean;
  setLease(deadline_ms: number, guard_slack_ms: number): void;
  /**
   * It is called when a renewal begins and when a grant is accepted. The stage also changes with time,
   * without a call.
   */
  changed(): void;
  /**
   * Is called when a routine renewal begins. The next one follows after `interval_ms`. Other periodic work
   * may share this wake-up.
   */
  onRoutine?(interval_ms: number): void;
  /** Is called when a renewal that the peer `via` forwarded to `leader` has been granted. */
  onRelayed?(leader: number, via: number, grant: LeaseGrant): void;
}

export interface LeaseLoop {
  stage(): LeaseStage;
  /** Returns null if a guest may start now, and otherwise the reason why not. */
  mayStart(): string | null;
  /**
   * Whether this node still waits for its first lease, for a late renewal, or for the Raft log up to its
   * lease's index. Each normally ends within moments. The wait is over when the lease expires, or when a
   * leader has not granted a first one within the length of a lease, so that a step delays no failover.
   */
  isCatchingUp(): boolean;
  left_ms(): number;
  /**
   * The time until guests must next be paused or killed if the lease is not renewed, or null if no such stage
   * is ahead.
   */
  nextFence_ms(): number | null;
  /** What this host has last reported about itself; null before the first report. */
  lastReport(): LeaseRenewal['live'] | null;
  /** Renews at once, so that the leader learns of a change in the host's report. */
  renewSoon(): void;
  /**
   * Call it after entries were applied. It renews at once if they have shortened the renewal interval, as the
   * first entries after a join may.
   */
  wake(): void;
  stop(): void;
}

interface InFlight {
  readonly abort: AbortController;
  readonly at_ms: number;
}

/** The number of unanswered renewals that this node may have with one other node. */
const max_calls_per_member = 3;
/** The number of peers that are asked at once to relay a renewal to the leader. */
const max_relays = 4;
/**
 * With adaptive timing and more peers than this, only one is asked, because many late nodes would otherwise
 * flood an overloaded cluster.
 */
const many_peers = 32;

export function createLeaseLoop(deps: LeaseLoopDeps): LeaseLoop {
  const { env, replica, mesh } = deps;
  const lease = createNodeLease();
  const host_report = createHostReport(deps);
  let sequence = 0;
  let relay_turn = 0;
  let stopped = false;
  /** The unanswered calls to each member, oldest first. */
  const in_flight = new Map<number, readonly InFlight[]>();
  let cancel: () => void = () => undefined;
  /** The interval with which the timer of the next renewal was set. */
  let interval_ms = 0;
  let timer_delay_ms = 0;
  /** When this node started, or last learned of a new leader. */
  let asking_since_ms = env.now_ms();
  /**
   * The report that was sent last, and the term of the leader that is known to have it. Any failed renewal of
   * that report resets the term to null.
   */
  let reported: { readonly live: LeaseRenewal['live']; term: number | null } | null = null;

  function renewal(live: LeaseRenewal['live'] | null, urgent: boolean): SentRenewal {
    sequence += 1;
    const ha = deps.ha();
    const held = lease.state();
    return {
      node: deps.node_uuid,
      boot: deps.boot,
      ...(deps.machine && { machine: deps.machine }),
      sequence,
      sent_at_ms: env.now_ms(),
      wall_s: env.wall_s(),
      applied: deps.applied(),
      report_index: host_report.index(),
      timer_delay_ms,
      urgent,
      lease_ms: Math.max(ha.lease_ms, held.lease_ms),
      guard_slack_ms: Math.max(ha.guard_slack_ms, held.guard_slack_ms),
      ...(live && { live }),
    };
  }

  function take(grant: LeaseGrant, sent: SentRenewal): void {
    const { deadline_ms } = lease.state();
    if (stopped || !lease.take(grant, sent)) return;
    const late_ms = Math.round(env.now_ms() - deadline_ms);
    if (deadline_ms > 0 && late_ms >= 0)
      env.log('warn', 'the lease had expired before it was renewed', { late_ms });
    const now = lease.state();
    deps.setLease(now.deadline_ms, now.guard_slack_ms);
    deps.changed();
  }

  /**
   * Chooses where to send a renewal. If the lease is late or the leader is not connected, some connected
   * peers are also asked to relay it, and the choice of peers rotates.
   */
  function targets(): readonly { member: number; method: 'lead.renew' | 'relay.renew' }[] {
    const { leader } = replica.status();
    const direct = leader === 0 ? [] : [{ member: leader, method: 'lead.renew' as const }];
    if (stage() === 'ok' && leader !== 0 && (leader === deps.self_member || mesh.isUp(leader))) return direct;
    const up = deps.peers().filter((peer) => peer !== deps.self_member && peer !== leader && mesh.isUp(peer));
    const is_large = deps.peers().length > many_peers && deps.isAdaptive?.() === true;
    const first = up.length === 0 ? 0 : (is_large ? relay_turn++ : sequence * max_relays) % up.length;
    const relays = [...up.slice(first), ...up.slice(0, first)].slice(0, is_large ? 1 : max_relays);
    return [...direct, ...relays.map((member) => ({ member, method: 'relay.renew' as const }))];
  }

  /**
   * Reserves one of the calls that a member may have outstanding. It returns null if all are in use and the
   * oldest is younger than one renewal interval. An older call, for example to a frozen leader, is aborted,
   * so that it does not delay the next renewal.
   */
  function reserveCall(member: number): AbortController | null {
    const calls = in_flight.get(member) ?? [];
    const oldest = calls[0];
    if (oldest && calls.length >= max_calls_per_member) {
      if (env.now_ms() - oldest.at_ms < renewalIntervalMs(deps.ha())) return null;
      oldest.abort.abort('superseded by a newer renewal');
      answered(member, oldest.abort);
    }
    const abort = new AbortController();
    in_flight.set(member, [...(in_flight.get(member) ?? []), { abort, at_ms: env.now_ms() }]);
    return abort;
  }

  function answered(member: number, abort: AbortController): void {
    const left = (in_flight.get(member) ?? []).filter((call) => call.abort !== abort);
    if (left.length > 0) in_flight.set(member, left);
    else in_flight.delete(member);
  }

  async function renew(urgent: boolean): Promise<void> {
    const { renew_ms, lease_ms } = deps.ha();
    await host_report.refresh(renewalIntervalMs(deps.ha()) / 2);
    const live = host_report.last();
    if (stopped || live === null) return;
    if (reported?.live !== live) reported = { live, term: null };
    const report = reported;
    for (const { member, method } of targets()) {
      const abort = reserveCall(member);
      if (abort === null) continue;
      const is_urgent = urgent || stage() !== 'ok';
      const is_known = method === 'lead.renew' && report.term === replica.status().term;
      const sent = renewal(is_known && !is_urgent && deps.mayOmitReport?.() ? null : live, is_urgent);
      mesh
        .call(
          member,
          method,
          { renewal: sent },
          { timeout_ms: Math.max(lease_ms, renew_ms), signal: abort.signal },
        )
        .then((grant) => {
          report.term = grant.term;
          if (!stopped && 'leader' in grant && typeof grant.leader === 'number')
            deps.onRelayed?.(grant.leader, member, grant);
          return grant;
        })
        .then((grant) => take(grant, sent))
        .catch((error: Error) => {
          report.term = null;
          env.log('debug', 'lease renewal failed', { member, method, error: error.message });
        })
        .finally(() => answered(member, abort));
    }
  }

  // Before its first grant, a restarted agent does not know the lease of its predecessor. The stage `suspect`
  // starts nothing and stops nothing. The keeper still enforces the earlier deadline.
  const stage = (): LeaseStage => (lease.state().deadline_ms === 0 ? 'suspect' : lease.stage(env.now_ms()));

  function tick(urgent: boolean, thorough = urgent): void {
    if (stopped) return;
    cancel();
    if (thorough) host_report.makeNextThorough();
    renew(urgent).catch((error: Error) => env.log('error', 'lease renewal failed', { error: error.message }));
    interval_ms = renewalIntervalMs(deps.ha());
    const due_ms = env.now_ms() + interval_ms;
    cancel = env.after(interval_ms, () => {
      timer_delay_ms = Math.round(env.now_ms() - due_ms);
      tick(false);
    });
    if (!urgent) deps.onRoutine?.(interval_ms);
    deps.changed();
  }
  // A new leader gets a renewal at once, but the host need not be measured again. While there is no leader,
  // the routine renewals are enough.
  const off = replica.on('role', ({ leader }) => {
    if (leader !== 0) asking_since_ms = env.now_ms();
    if (leader !== 0 || !deps.isAdaptive?.()) tick(true, false);
  });
  tick(true);

  return {
    stage,
    mayStart: () => lease.mayStart(env.now_ms(), deps.applied()),
    isCatchingUp() {
      const now_ms = env.now_ms();
      if (lease.state().deadline_ms === 0) return now_ms - asking_since_ms < deps.ha().lease_ms;
      return lease.stage(now_ms) !== 'kill' && lease.mayStart(now_ms, deps.applied()) !== null;
    },
    left_ms: () => Math.max(0, lease.state().deadline_ms - env.now_ms()),
    nextFence_ms() {
      const now_ms = env.now_ms();
      const at_ms = nextFenceAtMs(now_ms, lease.state());
      return at_ms === null ? null : at_ms - now_ms;
    },
    lastReport: host_report.last,
    renewSoon: () => tick(true),
    wake() {
      if (renewalIntervalMs(deps.ha()) < interval_ms) tick(true);
    },
    stop() {
      stopped = true;
      off();
      cancel();
      for (const { abort } of [...in_flight.values()].flat()) abort.abort('the agent is stopping');
    },
  };
}
