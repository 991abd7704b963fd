/**
 * API methods for high availability (HA): its status, disarming it (suspending fencing and failovers for a
 * time), and manual fence confirmation, in which an administrator confirms that a node is powered off.
 */

import * as z from 'zod';
import { horizonMs } from '../../../../config/ha/failover-timeout.ts';
import { disarmedLeft_s, loggedLease, timeOnlyReason } from '../../../../config/ha/fencing.ts';
import { tooFewHosts, tooSmallPool } from '../../../../config/ha/protected.ts';
import { meta_key } from '../../../../config/keys.ts';
import type { HaStatus, VouchLook } from '../../../base/api/api-data.ts';
import { modifiesCluster, readsCluster, readsHosts, readsPlans } from '../../../base/api/bearer.ts';
import {
  knownLeader,
  needNode,
  propose,
  read_timeout_ms,
  submit_timeout_ms,
} from '../../../base/api/member-calls.ts';
import { clusterMethod, no_params } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import { failoverTimeline } from '../../../cluster/ha/failover-timeline.ts';
import { vouchLook } from '../../../cluster/ha/fence-confirmation.ts';
import { jobsInTheWay } from '../../../cluster/ha/repair/delayed-repairs.ts';
import type { FailoverReport } from '../plan-types.ts';

export const ha_methods = {
  'ha.status': clusterMethod({
    params: no_params,
    access: readsHosts,
    async run(member): Promise<HaStatus> {
      const { state } = member;
      await readState(member, false);
      const disarmed = state.get('meta', meta_key)?.disarmed;
      const nodes = state
        .list('nodes')
        .toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
      return {
        too_few: tooFewHosts(nodes) || tooSmallPool(state.get('cluster', 'cluster')!),
        held: member.repairHeld(),
        disarmed: disarmed ? { left_s: disarmedLeft_s(state, disarmed, member.env.wall_s()) } : null,
        unconfirmed: nodes.filter((node) => node.disarmed !== undefined).map(({ name }) => name),
        shut_down: nodes.filter((node) => node.returns !== undefined).map(({ name }) => name),
        jobs: jobsInTheWay(state),
        time_only: nodes.flatMap((node) => {
          const reason = timeOnlyReason(node);
          return reason === '' ? [] : [{ node: node.name, reason }];
        }),
      };
    },
  }),
  /**
   * Returns the leader's wall-clock time. That clock decides when tags with an expiry time, such as a
   * suspension of automatic repair, expire. If the leader has not reported its time, this node's own is
   * returned.
   */
  'cluster.time': clusterMethod({
    params: no_params,
    access: readsCluster,
    async run(member): Promise<{ time: number }> {
      await member.readBarrier(read_timeout_ms, true);
      const leader = member.state.list('nodes').find((node) => node.member === knownLeader(member));
      const { wall_s, age_ms = 0 } = member.liveNodes().get(leader?.uuid ?? '') ?? {};
      return { time: wall_s === undefined ? member.env.wall_s() : wall_s + age_ms / 1000 };
    },
  }),
  /** Recent node failures, newest first. */
  'ha.history': clusterMethod({
    params: no_params,
    access: readsPlans,
    async run(member): Promise<{ failovers: readonly FailoverReport[] }> {
      await readState(member, false);
      const records = member.state.list('failovers').toReversed();
      return { failovers: records.map((record) => ({ ...record, timeline: failoverTimeline(record) })) };
    },
  }),
  'ha.disarm': clusterMethod({
    params: z.object({ for_s: z.int().min(1).max(86_400) }),
    access: modifiesCluster,
    async run(member, { for_s }) {
      await propose(member, { type: 'ha-disarm', time: member.env.wall_s(), id: member.env.uuid(), for_s });
      return null;
    },
  }),
  /**
   * Lifts the mass-failure protection, which holds failovers back when many nodes become unreachable at once.
   * `lost` has the names of the nodes that are declared lost as a result, or is null if the protection was
   * not active.
   */
  'ha.lift-brake': clusterMethod({
    params: no_params,
    access: modifiesCluster,
    async run(member) {
      // The call is not repeated, because a new leader has not detected the mass failure yet and would report
      // that there is none.
      const lost = await member.leader.call(
        'lead.lift-brake',
        {},
        { timeout_ms: submit_timeout_ms, repeat: false },
      );
      return { lost };
    },
  }),
  /**
   * Ends the disarming of HA, so that fencing and failovers work again. It succeeds even if HA is not
   * disarmed.
   */
  'ha.arm': clusterMethod({
    params: no_params,
    access: modifiesCluster,
    async run(member) {
      await readState(member, false);
      const id = member.state.get('meta', meta_key)?.disarmed?.id;
      if (id !== undefined) await propose(member, { type: 'ha-arm', time: member.env.wall_s(), id });
      return null;
    },
  }),
  /** Previews what a manual fence confirmation would do. */
  'node.vouch-look': clusterMethod({
    params: z.object({ node: z.string().min(1) }),
    access: modifiesCluster,
    async run(member, { node }): Promise<VouchLook> {
      await readState(member, false);
      return vouchLook(member.state, needNode(member, node), member.env.wall_s());
    },
  }),
  /**
   * Records a manual fence confirmation: the node is powered off. It applies to one boot of the node (the
   * value of its boot counter), by default the current one. It is refused while the node is reachable. The
   * confirmation takes effect after `horizon_ms` (the failover timeout) without a heartbeat.
   */
  'node.vouch': clusterMethod({
    params: z.object({
      node: z.string().min(1),
      boot: z.number().int().nonnegative().optional(),
      by: z.string().min(1).max(255),
      text: z.string().max(1_000),
    }),
    access: modifiesCluster,
    async run(member, given) {
      await readState(member, false);
      const node = needNode(member, given.node);
      const { uuid, boot: boot_now } = node;
      const { by, text, boot = boot_now } = given;
      const vouch = { uuid, boot, by, text };
      await member.leader.call('lead.vouch', vouch, { timeout_ms: submit_timeout_ms, repeat: true });
      const { ha } = member.state.get('cluster', 'cluster')!;
      return { horizon_ms: horizonMs(ha, loggedLease(ha, node)) };
    },
  }),
};
