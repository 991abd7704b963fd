/**
 * Fake placement reports for testing the maintenance and balancing jobs in isolation. In the maintenance
 * plan, each node is its own group. Its running instances move to the first other node, by live migration if
 * possible. Those with local disks are stopped instead.
 */
import type { StateView } from '../../config/api.ts';
import type { BalancePlan } from '../../placement/balance/balance-plan.ts';
import type {
  MaintenanceAction,
  MaintenancePlan,
  MaintenanceStep,
} from '../../placement/maintenance/maintenance-plan.ts';
import type { RebootPlanRequest } from '../../placement/maintenance/reboot-plan.ts';
import type { Report } from '../../placement/reports.ts';
import { canMigrate } from '../planning/can-migrate.ts';

const load = { score: 0, n1_failures: 0 };

export function pretendedReport(state: StateView, ask: Report): MaintenancePlan | BalancePlan {
  if (ask.type === 'reboots') return pretendedPlan(state, ask);
  if (ask.type === 'balance') return pretendedBalance(state, ask.left_out);
  throw new Error(`no test has asked for ${ask.type}`);
}

function pretendedPlan(state: StateView, { nodes }: RebootPlanRequest): MaintenancePlan {
  const groups = nodes.map((uuid) => {
    const node = state.get('nodes', uuid)!;
    const other = state.list('nodes').find((each) => each.uuid !== uuid)!;
    const up = state
      .list('instances')
      .filter((instance) => instance.owner.node === uuid && instance.admin_state === 'up');
    const away = up.map((instance): MaintenanceAction => {
      if (instance.disk_template === 'file') return { kind: 'stop', instance, node };
      const kind = canMigrate(state.get('cluster', 'cluster')!, instance) ? 'migrate' : 'failover';
      return { kind, instance, from: node, to: other };
    });
    const back = away.map((action): MaintenanceAction => {
      if ('to' in action) return { ...action, from: action.to, to: action.from };
      return {
        kind: 'start',
        instance: (action as { instance: { name: string; uuid: string } }).instance,
        node,
      };
    });
    const actions: readonly MaintenanceAction[] = [
      { kind: 'drain', node },
      ...away,
      { kind: 'reboot', node },
      { kind: 'check', node },
      ...back,
      { kind: 'undrain', node },
    ];
    const steps = actions.map(
      (action): MaintenanceStep => ({ action, mib: 0, seconds: 1, down_s: 0, why: null, load }),
    );
    return { nodes: [node], steps, seconds: 1, risk: null };
  });
  return { groups, before: load, mib: 0, seconds: 1, down_s: 0 };
}

/**
 * Returns a balancing plan that moves every running instance to the second of the nodes that are not left
 * out.
 */
function pretendedBalance(state: StateView, left_out: readonly string[] = []): BalancePlan {
  const [, to] = state.list('nodes').filter(({ uuid }) => !left_out.includes(uuid));
  const moves = state
    .list('instances')
    .filter((instance) => instance.owner.node !== to!.uuid && instance.admin_state === 'up')
    .map((instance) => {
      const from = state.get('nodes', instance.owner.node)!;
      return { instance, from, to: to!, gain: 1, score: 0, mib: 0, down_s: 1 };
    });
  const group = state.list('groups')[0]!;
  return { groups: [{ group, before: 1, after: moves.length === 0 ? 1 : 0, moves, not_worth: 0 }] };
}
