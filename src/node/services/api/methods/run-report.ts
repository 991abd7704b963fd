/** Computes a placement report for a user's request, on a worker thread and one at a time. */
import { recordedChoices } from '../../../../ops/planning/choices.ts';
import { createPlacementViewer, type PlacementViewer } from '../../../../ops/planning/placement-view.ts';
import type { PlacementView } from '../../../../placement/placement-ask.ts';
import type { Report, ReportOf } from '../../../../placement/reports.ts';
import { type ApiContext, ApiFailure } from '../../../base/api/api-server.ts';
import { FairQueue } from '../../../base/api/fair-queue.ts';
import type { Member } from '../../../base/member-types.ts';

/**
 * The viewer is reused because it caches the rows of unchanged nodes, which take long to build in a large
 * cluster.
 */
const viewers = new WeakMap<Member, PlacementViewer>();

/**
 * Builds the view of the cluster that placement decisions are based on.
 * @param failed The UUID of a node that is assumed to have failed.
 */
export function viewNow(member: Member, failed?: string): PlacementView {
  const { state } = member;
  const live = member.liveNodes();
  // Ignore the moves in progress whose source is the failed node. Such a move would end, so its instance has
  // to be placed like the others of that node.
  const choices = recordedChoices(state).filter(
    (choice) => choice.kind !== 'move' || state.get('instances', choice.instance)?.owner.node !== failed,
  );
  if (!viewers.has(member)) viewers.set(member, createPlacementViewer(state));
  return viewers.get(member)!.view((uuid) => live.get(uuid), choices);
}

const queues = new WeakMap<Member, FairQueue>();

function queueOf(member: Member): FairQueue {
  const refusal = () => new Error('too many reports are already being computed; try again later');
  if (!queues.has(member)) queues.set(member, new FairQueue({ total: 16, of_caller: 8, refusal }));
  return queues.get(member)!;
}

/**
 * Computes a report. Only one runs at a time, and the view of the cluster is built only when it is the
 * request's turn, so waiting requests hold no view.
 */
export async function report<R extends Report>(
  member: Member,
  { caller = '', pace, signal }: Pick<ApiContext, 'caller' | 'pace' | 'signal'>,
  ask: R,
  failed?: string,
): Promise<ReportOf<R>> {
  async function compute(): Promise<ReportOf<R>> {
    await pace();
    const view = viewNow(member, failed);
    await pace();
    return member.placement.reportApart(view, ask, signal);
  }
  const result = await queueOf(member)
    .run(caller, compute, { signal })
    .catch((error: Error) => {
      throw new ApiFailure('unavailable', `cannot compute the report: ${error.message}`);
    });
  await pace();
  return result;
}
