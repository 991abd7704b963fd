/**
 * Runs a rolling reboot of nodes, one batch (`group`) after the other, as a single job that may last for
 * hours. The job can be held and resumed, and waits by itself while the cluster is not healthy. It continues
 * under a new leader, which its own reboots may cause.
 *
 * The job is never rolled back as a whole. If it is canceled, it only undoes the moves, shutdowns and drains
 * of the current batch.
 */

import { isActive } from '../../../config/jobs/job-status.ts';
import type { MaintenanceStep, Named } from '../../../placement/maintenance/maintenance-plan.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { holdJob } from '../../maintenance/hold.ts';
import { needRebootPrograms } from '../../maintenance/reboots.ts';
import { type GroupRules, gate, previewGroup, runGroup } from '../../maintenance/run-group.ts';
import { flag, integer, listOf, name, nullable, oneOf, optional, parser } from '../../params.ts';
import type { Preview } from '../../preview/preview-types.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { nodesToReboot } from '../common/lookup.ts';

export const maintenance_id = 'OP_MAINTENANCE_RUN';

const parse = parser({
  nodes: optional(listOf(name, 1_000), []),
  group_name: nullable(name),
  offline: optional(flag, false),
  at_once: nullable(integer(1, 1_000)),
  reboot_by: optional(oneOf('program', 'oob', 'hand'), 'program'),
  move_back: optional(flag, true),
  reboot_timeout: optional(integer(1, 86_400), 1_800),
  shutdown_timeout: optional(integer(0, 86_400), 120),
});

interface MaintenanceParams {
  /** The nodes to reboot. An empty list means all nodes of the group, or of the cluster. */
  readonly nodes: readonly string[];
  readonly group: string | null;
  readonly offline: boolean;
  /** The maximum number of hosts that reboot at once. If null, placement decides. */
  readonly at_once: number | null;
  readonly rules: GroupRules;
}

export const maintenanceRun: Opcode<MaintenanceParams> = {
  id: maintenance_id,
  version: 2,
  rights: 'cluster',
  waits_for_jobs: true,
  parse(input) {
    const { nodes, group_name, offline, at_once, reboot_by, move_back, reboot_timeout, shutdown_timeout } =
      parse(input);
    return {
      nodes,
      group: group_name,
      offline,
      at_once,
      rules: {
        by: reboot_by,
        move_back,
        patience_s: reboot_timeout,
        shutdown_timeout_s: shutdown_timeout,
      },
    };
  },
  summary: (given) => summary(maintenance_id, given.nodes.join(',') || (given.group ?? 'all nodes')),
  locks: () => [],
  async run(ctx: RunContext, given) {
    ctx.intend((preview) => previewMaintenance(preview, given));
    // Reboots cannot be rolled back. Instead, the job checks for cancellation between its steps.
    ctx.pointOfNoReturn();
    const groups = await ctx.learn('groups', () => findGroups(ctx, given));
    await ctx.log(`${groups.length} groups: ${groups.map(namesOf).join(' | ')}`);
    for (const [at, nodes] of groups.entries()) {
      const which = `group ${at + 1} of ${groups.length} (${namesOf(nodes)})`;
      await ctx.log(`starting ${which}`);
      ctx.progress({ text: which, done: at, total: groups.length, unit: '', eta_s: null });
      const steps = await planGroup(ctx, at + 1, nodes, given.offline);
      const outcome = steps === null ? 'canceled' : await runGroup(ctx, at + 1, steps, given.rules);
      if (outcome === 'canceled') {
        await ctx.log(
          `canceled in ${which} after ${counted(at, 'completed group')}; this group was rolled back`,
          'warning',
        );
        throw new OpCanceled();
      }
      await ctx.log(`finished ${which}`);
    }
    return { groups: groups.length, nodes: groups.flatMap((nodes) => nodes.map((node) => node.name)) };
  },
};

const namesOf = (nodes: readonly Named[]): string => nodes.map((node) => node.name).join(', ');

async function findGroups(ctx: RunContext, given: MaintenanceParams): Promise<readonly (readonly Named[])[]> {
  refuseSecond(ctx);
  const nodes = nodesToReboot(ctx.state, given.nodes, given.group);
  await needRebootPrograms(ctx, nodes, given.rules.by);
  const plan = await ctx.ports.placement.report({
    type: 'reboots',
    nodes,
    together: false,
    at_once: given.at_once,
    offline: given.offline,
  });
  if ('problem' in plan) throw new OpError('OpPrereqError', plan.problem, 'insufficient_resources');
  return plan.groups.map((group) => group.nodes);
}

/**
 * Plans one batch, based on the state of the cluster when its turn comes. If no plan is possible, the job is
 * held until an administrator resumes it. Returns null if the job was canceled.
 */
async function planGroup(
  ctx: RunContext,
  nth: number,
  nodes: readonly Named[],
  offline: boolean,
): Promise<readonly MaintenanceStep[] | null> {
  for (let turn = 0; ; turn += 1) {
    if (!(await gate(ctx, `plan-${nth}-${turn}`))) return null;
    const found = await ctx.learn(`plan-${nth}-${turn}`, () => stepsOf(ctx, nodes, offline));
    if ('steps' in found) return found.steps;
    await holdJob(ctx, `plan-${nth}-${turn}`, found.problem);
  }
}

async function stepsOf(
  ctx: RunContext,
  nodes: readonly Named[],
  offline: boolean,
): Promise<{ readonly problem: string } | { readonly steps: readonly MaintenanceStep[] }> {
  const uuids = nodes.map((node) => node.uuid);
  const request = { type: 'reboots', nodes: uuids, together: true, at_once: null, offline } as const;
  const plan = await ctx.ports.placement.report(request);
  return 'problem' in plan ? { problem: plan.problem } : { steps: plan.groups[0]!.steps };
}

async function previewMaintenance(preview: Preview, given: MaintenanceParams): Promise<void> {
  for (const nodes of await findGroups(preview.context, given)) {
    const found = await stepsOf(preview.context, nodes, given.offline);
    if ('steps' in found) await previewGroup(preview, found.steps, given.rules);
    else
      preview.refuse(namesOf(nodes), new OpError('OpPrereqError', found.problem, 'insufficient_resources'));
  }
}

/** Refuses a second maintenance job, because each could drain nodes that the other one needs. */
function refuseSecond(ctx: RunContext): void {
  const other = ctx.state
    .find('jobs', 'open')
    .find(
      (job) =>
        job.id !== ctx.job &&
        isActive(job.status) &&
        job.ops.some(({ input }) => input.OP_ID === maintenance_id),
    );
  if (other === undefined) return;
  throw new OpError(
    'OpPrereqError',
    `job ${other.id} is already running a maintenance; use skein job watch ${other.id} or skein job cancel ${other.id}`,
    'wrong_state',
  );
}
