/**
 * Converts the plans for a drain, a rebalance and a rolling reboot to one common format, a list of steps.
 * Pure.
 */
import type { NodeEvacuation } from '../../../../ops/planning/evacuation.ts';
import type { BalancePlan } from '../../../../placement/balance/balance-plan.ts';
import type { MaintenancePlan } from '../../../../placement/maintenance/maintenance-plan.ts';
import type { Plan, PlanStep } from '../../api/plan-types.ts';

const no_findings = { stuck: [], warnings: [], refused: null, duration_s: null };
const move_kinds = { migrates: 'migrate', restarts: 'failover', 'stays-down': 'reassign' } as const;
const local_kinds = {
  move: {
    kind: 'copy',
    note: 'its disks are copied to a node that the job chooses, while the guest runs if that is possible',
  },
  stop: { kind: 'stop', note: 'it starts again when the node is undrained, if it is running now' },
} as const;
const resync_note = 'its replica is out of sync, so it moves only after the resync has finished';

export function drainSteps(
  { node, moves, stuck, local = [] }: NodeEvacuation,
  refused: string | null,
  needs_local_disks: readonly string[] = [],
): Omit<Plan, 'op'> {
  const steps = moves.map(({ instance, to, how, warning }) => ({
    kind: move_kinds[how],
    instance: instance.name,
    node: node.name,
    to: to.name,
    batch: 1,
    note: warning,
  }));
  const unmovable = stuck.map(({ instance, reason }) => ({
    instance: instance.name,
    reason,
    ...(needs_local_disks.includes(instance.name) && { needs_local_disks: true }),
  }));
  const drain = { kind: 'drain', instance: null, node: node.name, to: null, batch: 1, note: null } as const;
  const local_steps = local.flatMap(({ instance, action }) =>
    action === 'skip' ? [] : { ...drain, ...local_kinds[action], instance: instance.name },
  );
  const skipped = local.flatMap(({ instance, action }) => (action === 'skip' ? instance.name : []));
  const warnings = skipped.length > 0 ? [`These instances stay on ${node.name}: ${skipped.join(', ')}.`] : [];
  return { ...no_findings, warnings, steps: [drain, ...steps, ...local_steps], stuck: unmovable, refused };
}

export function balanceSteps({ groups }: BalancePlan, out_of_sync: readonly string[] = []): Omit<Plan, 'op'> {
  const steps = groups.flatMap(({ moves }) =>
    moves.map(
      ({ instance, from, to, mib, down_s }): PlanStep => ({
        kind: mib > 0 ? 'migrate' : down_s > 0 ? 'failover' : 'reassign',
        instance: instance.name,
        node: from.name,
        to: to.name,
        batch: 1,
        note: out_of_sync.includes(instance.uuid) ? resync_note : null,
      }),
    ),
  );
  return { ...no_findings, steps };
}

export function maintenanceSteps({ groups, seconds }: MaintenancePlan): Omit<Plan, 'op'> {
  const steps = groups.flatMap((group, at) => {
    const own = group.steps.flatMap(({ action, why }): PlanStep[] => {
      const { kind } = action;
      // Handing over the leadership and checking the node are not shown as steps, because they are part of
      // draining and of rebooting.
      if (kind === 'hand-over' || kind === 'check') return [];
      const instance = 'instance' in action ? action.instance.name : null;
      const where =
        'to' in action
          ? { node: action.from.name, to: action.to.name }
          : { node: action.node.name, to: null };
      return [{ kind, instance, ...where, batch: at + 1, note: why }];
    });
    // The job undrains the nodes first, because a drained node takes no instances back.
    const back_at = own.findLastIndex(({ kind }) => kind === 'reboot') + 1;
    const rank = ({ kind }: PlanStep) => (kind === 'undrain' ? 0 : 1);
    return [...own.slice(0, back_at), ...own.slice(back_at).sort((a, b) => rank(a) - rank(b))];
  });
  const warnings = groups.flatMap(({ risk }, at) =>
    risk === null ? [] : [`During batch ${at + 1}, the cluster cannot survive another failure: ${risk}`],
  );
  return { ...no_findings, steps, warnings, duration_s: Math.round(seconds) };
}
