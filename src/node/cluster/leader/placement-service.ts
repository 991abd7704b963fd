/**
 * Where a member's questions to placement are worked out. The real one has worker threads for it
 * (placement-worker.ts); a simulation answers on the spot, so that its runs are the same each time.
 */
import { direct_placement, type PlacementEngine } from '../../../ops/planning/placement-queue.ts';
import type { PlacementView } from '../../../placement/placement-ask.ts';
import type { Report, ReportOf } from '../../../placement/reports.ts';

export interface PlacementService extends PlacementEngine {
  /**
   * Like `report`, but it begins at once and ends when the signal is aborted, so that jobs never wait behind
   * the plans that users ask for. The caller bounds their number.
   */
  reportApart<R extends Report>(view: PlacementView, ask: R, signal: AbortSignal): Promise<ReportOf<R>>;
  /** What waits for an answer is refused. */
  close(): Promise<void>;
}

export const direct_placement_service: PlacementService = {
  ...direct_placement,
  reportApart: (view, ask) => direct_placement.report(view, ask),
  close: async () => undefined,
};
