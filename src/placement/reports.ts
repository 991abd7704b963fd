/**
 * The entry point for the slow computations about a whole cluster: capacity, redundancy, reboots, balancing
 * and evacuation. Requests and results are plain data and there are no side effects, so that a worker thread
 * can run them.
 */

import { type AllocatorTrial, tryAllocator } from './allocate/allocator-trial.ts';
import { type EvacuationPlan, type EvacuationRequest, evacuationPlan } from './allocate/evacuation-plan.ts';
import { type FailoverAsk, type FailoverPlan, failoverPlans } from './allocate/failover-plans.ts';
import { type BalancePlan, type BalancePlanRequest, balancePlan } from './balance/balance-plan.ts';
import { type ClusterReport, type ReportAsk, reportCluster } from './capacity/cluster-report.ts';
import { type RebootPlanAnswer, type RebootPlanRequest, rebootPlan } from './maintenance/reboot-plan.ts';
import type { PlacementView } from './placement-ask.ts';
import { type Stranded, strandedBy } from './redundancy/stranded.ts';

export type Report =
  | ({ readonly type: 'allocator' } & AllocatorTrial)
  | ({ readonly type: 'capacity' } & ReportAsk)
  | { readonly type: 'stranded'; readonly nodes: readonly string[] }
  | { readonly type: 'failovers'; readonly asks: readonly FailoverAsk[] }
  | ({ readonly type: 'reboots' } & RebootPlanRequest)
  | ({ readonly type: 'balance' } & BalancePlanRequest)
  | ({ readonly type: 'evacuation' } & EvacuationRequest);

export interface ReportResults {
  readonly allocator: string;
  readonly capacity: ClusterReport;
  readonly stranded: readonly Stranded[];
  readonly failovers: readonly FailoverPlan[];
  readonly reboots: RebootPlanAnswer;
  readonly balance: BalancePlan;
  readonly evacuation: EvacuationPlan;
}

export type ReportOf<R extends Report> = ReportResults[R['type']];

export function makeReport<R extends Report>(view: PlacementView, ask: R): ReportOf<R>;
export function makeReport(view: PlacementView, ask: Report): ReportResults[keyof ReportResults] {
  switch (ask.type) {
    case 'allocator':
      return tryAllocator(view.cluster, ask);
    case 'capacity':
      return reportCluster(view, ask);
    case 'stranded':
      return strandedBy(view.cluster, ask.nodes);
    case 'failovers':
      return failoverPlans(view, ask.asks);
    case 'reboots':
      return rebootPlan(view, ask);
    case 'balance':
      return balancePlan(view.cluster, ask);
    case 'evacuation':
      return evacuationPlan(view, ask);
    default:
      return ask satisfies never;
  }
}
