/**
 * API methods that compute reports and plans for the whole cluster, such as its capacity or an evacuation.
 * They use the same view of the cluster's nodes and instances as the leader's jobs, after the leader has
 * confirmed that this node's state is current. The computation runs on a worker thread of this agent.
 */

import * as z from 'zod';
import { template_without_disks } from '../../../../config/disk-templates.ts';
import { kindServes } from '../../../../config/storage/pool-kinds.ts';
import { allPools } from '../../../../config/storage/pools.ts';
import { findNamed } from '../../../../ops/engine/full-names.ts';
import { copyBehind, troubleOf } from '../../../../ops/maintenance/trouble.ts';
import { needGroup, nodesToReboot } from '../../../../ops/opcodes/common/lookup.ts';
import { needPoolFor } from '../../../../ops/opcodes/disk/requested-pool.ts';
import { checkEvacuation } from '../../../../ops/opcodes/node/preview-evacuation.ts';
import {
  evacuation_modes,
  evacuationRefusal,
  local_actions,
  planEvacuation,
  usesItsNode,
} from '../../../../ops/planning/evacuation.ts';
import { readLost } from '../../../../ops/planning/loss-query.ts';
import { capacityPool, forHtools } from '../../../../ops/planning/pool-view.ts';
import { OpError } from '../../../../ops/types.ts';
import { type BalancePlan, balanceLines } from '../../../../placement/balance/balance-plan.ts';
import type { ClusterReport } from '../../../../placement/capacity/cluster-report.ts';
import type { MaintenancePlan } from '../../../../placement/maintenance/maintenance-plan.ts';
import { maintenanceLines } from '../../../../placement/maintenance/maintenance-text.ts';
import type { DiskTemplate, PlacementCluster } from '../../../../placement/model/cluster.ts';
import { one_node, readLoss } from '../../../../placement/redundancy/loss.ts';
import type { Loss } from '../../../../placement/redundancy/redundancy-model.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { readsHosts, readsPlans } from '../../../base/api/bearer.ts';
import { knownLeader, needNode } from '../../../base/api/member-calls.ts';
import { clusterMethod, no_params } from '../../../base/api/method.ts';
import { sizeOf } from '../../../base/api/paced.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { withPrediction } from '../../../cluster/ha/predicted-losses.ts';
import { predictionView } from '../../../cluster/ha/prediction-view.ts';
import { forecastFailures, whatIfNodeFails } from '../../../cluster/ha/what-if.ts';
import { measuredLoad } from '../../monitor/measured-load.ts';
import type { WhatIf } from '../plan-types.ts';
import { withPreview } from './run-preview.ts';
import { report, viewNow } from './run-report.ts';

interface Planned<Plan> {
  readonly plan: Plan;
  readonly lines: readonly string[];
  /** What is wrong in the cluster, and would keep the job from proceeding. */
  readonly trouble?: string | null;
  /** The UUIDs of the instances whose secondary replica is out of sync. */
  readonly out_of_sync?: readonly string[];
}

function trouble(member: Member): string | null {
  const live = member.liveNodes();
  return troubleOf(member.state, (uuid) => live.get(uuid)) ?? copyBehind(member.state);
}

export const report_methods = {
  /**
   * Reports the cluster's remaining capacity and the effect of node failures. With `lost`, it reports only
   * that failure scenario: the loss of named nodes (`n3`, `n3,n4`), of a named failure domain (`rack:r7`), of
   * any two nodes (`2`) or of any one rack (`rack`). The read is linearizable.
   */
  'cluster.capacity': clusterMethod({
    params: z.object({
      disk_template: z.string().optional(),
      pool: z.string().max(255).optional(),
      lost: z.string().optional(),
    }),
    access: readsHosts,
    async run(member, { disk_template, pool, lost }, ctx): Promise<ClusterReport> {
      const { state } = member;
      await readState(member, false, true);
      await ctx.pace();
      const enabled = state.get('cluster', 'cluster')?.enabled_disk_templates ?? [];
      const kind = pool === undefined ? undefined : allPools(state).find(({ name }) => name === pool)?.kind;
      const served = kind && enabled.find((each) => kindServes(kind, each));
      const template = disk_template ?? served ?? enabled[0] ?? template_without_disks;
      if (!enabled.includes(template)) {
        const text = `disk template ${JSON.stringify(template)} is not enabled: expected one of ${enabled.join(', ')}`;
        throw new ApiFailure('invalid', text, 'skein cluster info');
      }
      if (pool !== undefined) named(() => needPoolFor(state, pool, template));
      const asked = lost === undefined ? null : named(() => readLost(state, lost));
      const names_nodes = asked !== null && 'lost' in asked;
      const sums = await report(member, ctx, {
        type: 'capacity',
        template: template as DiskTemplate,
        pool: capacityPool(state, member.liveNodes(), template, pool),
        lost: names_nodes ? asked.lost : [],
        losses: names_nodes ? [] : asked === null ? lossesOfNote(state) : [asked],
        losses_only: asked !== null,
      });
      const view = predictionView(member);
      const failing = new Set(sums.losses.flatMap(({ nodes }) => nodes));
      const forecasts = await forecastFailures(
        view,
        state.list('nodes').filter(({ name }) => failing.has(name)),
        (asks) => report(member, ctx, { type: 'failovers', asks }),
      );
      await ctx.pace();
      return withPrediction(view, sums, forecasts);
    },
  }),
  'maintenance.plan': clusterMethod({
    params: z.object({
      nodes: z.array(z.string().max(255)).max(1_000),
      group: z.string().max(255).optional(),
      offline: z.boolean(),
      at_once: z.number().int().min(1).max(1_000).optional(),
    }),
    access: readsPlans,
    async run(member, { nodes, group, offline, at_once }, ctx): Promise<Planned<MaintenancePlan>> {
      await readState(member, false, true);
      await ctx.pace();
      const uuids = named(() => nodesToReboot(member.state, nodes, group ?? null));
      const plan = await report(member, ctx, {
        type: 'reboots',
        nodes: uuids,
        together: false,
        at_once: at_once ?? null,
        offline,
      });
      if ('problem' in plan) throw new ApiFailure('refused', plan.problem, 'skein node list');
      return { plan, lines: maintenanceLines(plan), trouble: trouble(member) };
    },
  }),
  'balance.plan': clusterMethod({
    params: z.object({
      /**
       * Whether each instance is weighted by its CPU load of the last ten minutes. Otherwise all instances
       * count the same.
       */
      measured_load: z.boolean().optional(),
      group: z.string().max(255).optional(),
      max_moves: z.number().int().min(1).max(1_000),
      min_gain: z.number().min(0),
      gain_per_gib: z.number().min(0),
      gain_per_down_s: z.number().min(0),
      /** Whether the plan may restart guests that cannot be migrated. */
      allow_restart: z.boolean().default(true),
    }),
    access: readsPlans,
    async run(member, { group, measured_load, ...rest }, ctx): Promise<Planned<BalancePlan>> {
      await readState(member, false, true);
      await ctx.pace();
      const uuid = group === undefined ? null : named(() => needGroup(member.state, group).uuid);
      const load = measured_load && { cpu_load: await measuredLoad(member).catch(rethrown) };
      const plan = await report(member, ctx, { type: 'balance', group: uuid, ...rest, ...load });
      const out_of_sync = member.state.find('disks', 'behind').map(({ instance }) => instance);
      return { plan, out_of_sync, lines: balanceLines(plan), trouble: trouble(member) };
    },
  }),
  /**
   * Returns the cluster as the placement engine sees it now. The leader is marked as `master`. The read is
   * linearizable.
   */
  'placement.cluster': clusterMethod({
    params: no_params,
    access: readsHosts,
    async run(member, _params, ctx): Promise<{ cluster: PlacementCluster }> {
      await readState(member, false, true);
      await ctx.pace();
      const cluster = forHtools(member.state, viewNow(member).cluster);
      await ctx.pace(sizeOf(cluster));
      const leader = knownLeader(member);
      const leads = member.state.list('nodes').find((node) => node.member === leader)?.uuid;
      const nodes = cluster.nodes.map((node) => (node.uuid === leads ? { ...node, master: true } : node));
      return { cluster: { ...cluster, nodes } };
    },
  }),
  /**
   * Plans an evacuation. `refused` says why a job with these parameters would not start or would fail to
   * move an instance, and is otherwise null.
   */
  'evacuation.plan': clusterMethod({
    params: z.object({
      node: z.string().max(255),
      to: z.string().max(255).optional(),
      mode: z.enum(evacuation_modes),
      allow_restart: z.boolean(),
      local_disks: z.enum(local_actions).optional(),
      early_release: z.boolean().optional(),
    }),
    access: readsPlans,
    async run(member, { node, to, mode, allow_restart, local_disks, early_release = false }, ctx) {
      await readState(member, false, true);
      await ctx.pace();
      const full = (name: string) => findNamed(member.state.list('nodes'), name)?.uuid ?? name;
      const ask = { node: full(node), to: to === undefined ? null : full(to), mode, local_disks };
      const plan = await planEvacuation(member.state, (wanted) => report(member, ctx, wanted), ask).catch(
        rethrown,
      );
      // These instances are stuck only because the caller has not said what to do with local disks.
      const needs_local_disks = (local_disks ? [] : plan.stuck).flatMap(({ instance }) => {
        const found = member.state.get('instances', instance.uuid);
        return found && usesItsNode(found) ? found.name : [];
      });
      const wishes = { to: ask.to, allow_restart, early_release, drain: local_disks !== undefined };
      const checked = await withPreview(member, ctx, (preview) => checkEvacuation(preview, plan, wishes));
      const refused = evacuationRefusal(checked.plan, allow_restart)?.message ?? null;
      return { ...checked, refused, needs_local_disks };
    },
  }),
  /** What automatic repair would do if the node failed now. */
  'ha.what-if': clusterMethod({
    params: z.object({ node: z.string().min(1).max(255) }),
    access: readsPlans,
    async run(member, given, ctx): Promise<WhatIf> {
      await readState(member, false, true);
      await ctx.pace();
      const node = needNode(member, given.node);
      async function place(only: readonly string[], last_resorts: readonly string[]) {
        const asks = [{ node: node.uuid, only, last_resorts, is_doubtful: true }];
        return (await report(member, ctx, { type: 'failovers', asks }, node.uuid))[0]!;
      }
      return whatIfNodeFails({ ...predictionView(member), place }, node);
    },
  }),
};

/**
 * Returns the failure scenarios to report by default: that of any one node, and the cluster's
 * `admission_loss` if it differs.
 */
function lossesOfNote(state: Member['state']): readonly Loss[] {
  const text = state.get('cluster', 'cluster')?.admission_loss ?? '1';
  return text === '1' ? [one_node] : [one_node, readLoss(text)];
}

/** Runs a lookup by name, and turns its OpError into an API error for the caller. */
function named<T>(find: () => T): T {
  try {
    return find();
  } catch (error) {
    return rethrown(error);
  }
}

function rethrown(error: unknown): never {
  if (!(error instanceof OpError)) throw error;
  throw new ApiFailure(failureCode(error), error.message, 'skein node list');
}

function failureCode({ ecode }: OpError): 'not-found' | 'refused' | 'invalid' {
  if (ecode === 'unknown_entity') return 'not-found';
  return ecode === 'wrong_state' ? 'refused' : 'invalid';
}
