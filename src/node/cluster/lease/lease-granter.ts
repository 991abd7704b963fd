/**
 * Grants leases on the leader, for one term. Each renewal waits for a quorum round that begins after it
 * arrived. Only one round runs at a time, and it serves all renewals that were waiting. Routine renewals wait
 * briefly for others, so that the leader of a large cluster needs only a few rounds a second.
 *
 * It is created when the first entry of the term is applied, and stopped when the leadership is lost. After
 * `stop` it grants nothing.
 */
import type { HaParams } from '../../../config/model.ts';
import type { Machine } from '../../../config/nodes/tables.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { HeardNode, LeaseGrant, LeaseRenewal, SentRenewal } from '../ha/ha-types.ts';
import { GrantQueue } from './grant-queue.ts';
import { renewalIntervalMs } from './node-lease.ts';

export interface LeaseGranterPorts {
  /** The boot-time clock, which also counts the time in which the host is suspended. */
  now_ms(): number;
  after(delay_ms: number, fn: () => void): () => void;
  /**
   * Resolves with the commit index once a quorum round that began after the call has confirmed the
   * leadership.
   */
  readIndex(): Promise<{ readonly index: number; readonly term: number }>;
  /** The leader's own applied index. */
  applied(): number;
  /** The cluster's current settings for high availability. */
  ha(): HaParams;
  /** The node's boot number in the applied state, or null if there is no such node. */
  loggedBoot(node_uuid: string): number | null;
  loggedMachine?(node_uuid: string): Machine | undefined;
  /** Returns why a later boot of the node may not replace the earlier boot yet, or null if it may. */
  successionRefusal?(node_uuid: string, earlier: Machine, later: Machine): string | null;
  /** It is called when a renewal arrives, before the queue accepts or refuses it. */
  heard?(renewal: LeaseRenewal, now_ms: number): void;
  /**
   * While this returns true, renewals count as heartbeats but none is granted (recover-hold.ts,
   * ha/lone-voter.ts).
   */
  hold?(): boolean;
  log(level: 'debug' | 'info' | 'warn' | 'error', message: string, fields?: Record<string, unknown>): void;
}

/** The error for a renewal that was not granted. Its `code` is sent to the calling node. */
export class LeaseRefused extends Error {
  readonly code = 'refused';
  constructor(reason: string) {
    super(`no lease: ${reason}`);
    this.name = 'LeaseRefused';
  }
}

export interface LeaseGranter {
  /**
   * Resolves with a grant once a quorum round has confirmed the leadership.
   *
   * @throws LeaseRefused
   */
  renew(renewal: SentRenewal): Promise<LeaseGrant>;
  /**
   * From now until the returned function is called, the node is granted nothing (docs/internals/fencing.md,
   * rule 4 for the leader).
   */
  bar(node_uuid: string): () => void;
  heard(): ReadonlyMap<string, HeardNode>;
  live(): ReadonlyMap<string, LiveNode>;
  liveOf(node_uuid: string): LiveNode | undefined;
  stop(): void;
}

export function createLeaseGranter(ports: LeaseGranterPorts): LeaseGranter {
  const grants = new GrantQueue();
  let stopped = false;
  let term: number | null = null;
  let stopGathering: (() => void) | null = null;

  /**
   * This delay must stay well below 30 % of the lease, after which a node without a grant stops starting
   * guests.
   */
  const gatherMs = () => 0.4 * renewalIntervalMs(ports.ha());

  function gather(): void {
    stopGathering ??= ports.after(gatherMs(), round);
  }

  function stop(): void {
    stopped = true;
    stopGathering?.();
    grants.clear();
  }

  function round(): void {
    stopGathering?.();
    stopGathering = null;
    if (stopped || !grants.beginRound()) return;
    let over = false;
    const end = (confirmed: { readonly index: number; readonly term: number } | null): void => {
      if (over || stopped) return;
      over = true;
      cancel();
      grants.endRound(confirmed, ports.ha());
      round();
    };
    // A round is abandoned after the length of a lease, because its grants would already have expired.
    const cancel = ports.after(ports.ha().lease_ms, () => end(null));
    ports.readIndex().then(
      (read) => {
        term ??= read.term;
        if (read.term !== term) {
          ports.log('warn', 'leadership was lost and regained; no more leases are granted for the old term', {
            term,
            now: read.term,
          });
          cancel();
          stop();
          return;
        }
        if (ports.hold?.() === true) end(null);
        else end({ term: read.term, index: Math.max(read.index, ports.applied()) });
      },
      (error: Error) => {
        ports.log('debug', 'no quorum for leases', { error: error.message });
        end(null);
      },
    );
  }

  return {
    renew(sent) {
      if (stopped) return Promise.reject(new LeaseRefused('no longer the leader'));
      const live = sent.live ?? grants.reportOf(sent.node, sent.boot);
      if (live === undefined)
        return Promise.reject(new LeaseRefused('this leader has no report of the node'));
      const renewal = { ...sent, live };
      return new Promise((resolve, reject) => {
        const input = {
          now_ms: ports.now_ms(),
          ha: ports.ha(),
          logged_boot: ports.loggedBoot(renewal.node),
          logged_machine: ports.loggedMachine?.(renewal.node),
          successionRefusal: (earlier: Machine, later: Machine) =>
            ports.successionRefusal?.(renewal.node, earlier, later) ?? null,
          applied: ports.applied(),
        };
        ports.heard?.(renewal, input.now_ms);
        grants.offer(renewal, input, (answer) => {
          if (answer.ok) resolve(answer.grant);
          else reject(new LeaseRefused(answer.reason));
        });
        if (renewal.urgent) round();
        else gather();
      });
    },
    bar: (node_uuid) => grants.bar(node_uuid),
    heard: () => grants.heard(),
    live: () => grants.live(ports.now_ms()),
    liveOf: (node_uuid) => grants.liveOf(node_uuid, ports.now_ms()),
    stop,
  };
}
