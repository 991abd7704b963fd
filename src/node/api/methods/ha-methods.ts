/** API methods for high availability: its status, disarming it, and manual fence confirmation. */

import * as z from 'zod';
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import { disarmedLeft_s, loggedLease, timeOnlyReason } from '../../../config/ha/fencing.ts';
import { tooFewHosts, tooSmallPool } from '../../../config/ha/protected.ts';
import { meta_key } from '../../../config/keys.ts';
import { jobsInTheWay } from '../../ha/delayed-repairs.ts';
import { failoverTimeline } from '../../ha/failover-timeline.ts';
import { vouchLook } from '../../ha/fence-confirmation.ts';
import type { Member } from '../../member-types.ts';
import type { ApiHandler } from '../api-server.ts';
import { needNode, propose, submit_timeout_ms } from '../member-calls.ts';
import { methodTable, no_params } from '../method-table.ts';
import { readState } from '../read-state.ts';

const vouch_schema = z.object({
  node: z.string().min(1),
  boot: z.number().int().nonnegative().optional(),
  by: z.string().min(1).max(255),
  text: z.string().max(1_000),
});
const disarm_schema = z.object({ for_s: z.int().min(1).max(86_400) });
const node_schema = z.object({ node: z.string().min(1) });

export function haMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { state, leader, env } = member;
  const { methods, on } = methodTable();

  on('ha.status', no_params, async () => {
    await readState(member, false);
    const disarmed = state.get('meta', meta_key)?.disarmed;
    const nodes = state
      .list('nodes')
      .toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
    return {
      too_few: tooFewHosts(nodes) || tooSmallPool(state.get('cluster', 'cluster')!),
      held: member.repairHeld(),
      disarmed: disarmed ? { left_s: disarmedLeft_s(disarmed, env.wall_s()) } : null,
      unconfirmed: nodes.filter((node) => node.disarmed !== undefined).map(({ name }) => name),
      jobs: jobsInTheWay(state),
      time_only: nodes.flatMap((node) => {
        const reason = timeOnlyReason(node);
        return reason === '' ? [] : [{ node: node.name, reason }];
      }),
    };
  });
  on('ha.history', no_params, async () => {
    await readState(member, false);
    const records = state.list('failovers').toReversed();
    return { failovers: records.map((record) => ({ ...record, timeline: failoverTimeline(record) })) };
  });
  on('ha.disarm', disarm_schema, async ({ for_s }) => {
    await propose(member, { type: 'ha-disarm', time: env.wall_s(), id: env.uuid(), for_s });
    return null;
  });
  on('ha.lift-brake', no_params, async () => {
    // Not repeated: a new leader has seen no storm yet, and would say that there is none.
    const lost = await leader.call('lead.lift-brake', {}, { timeout_ms: submit_timeout_ms, repeat: false });
    return { lost };
  });
  on('ha.arm', no_params, async () => {
    await readState(member, false);
    const id = state.get('meta', meta_key)?.disarmed?.id;
    if (id !== undefined) await propose(member, { type: 'ha-arm', time: env.wall_s(), id });
    return null;
  });

  on('node.vouch-look', node_schema, async ({ node }) => {
    await readState(member, false);
    return vouchLook(state, needNode(member, node), env.wall_s());
  });

  on('node.vouch', vouch_schema, async (given) => {
    await readState(member, false);
    const node = needNode(member, given.node);
    const { uuid, boot: boot_now } = node;
    const { by, text, boot = boot_now } = given;
    const vouch = { uuid, boot, by, text };
    await leader.call('lead.vouch', vouch, { timeout_ms: submit_timeout_ms, repeat: true });
    const { ha } = state.get('cluster', 'cluster')!;
    return { horizon_ms: horizonMs(ha, loggedLease(ha, node)) };
  });

  return methods;
}
