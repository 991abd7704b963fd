/**
 * The interface through which an agent runs placement computations, which choose nodes for instances. The
 * real implementation uses worker threads (placement-worker.ts). A simulation computes synchronously, so that
 * its runs are reproducible.
 */
import { direct_placement, type PlacementEngine } from '../../../ops/planning/placement-queue.ts';
import type { PlacementView } from '../../../placement/placement-ask.ts';
import type { Report, ReportOf } from '../../../placement/reports.ts';

export interface PlacementService extends PlacementEngine {
  /**
   * Like `report`, but it bypasses the queue and stops when the signal is aborted, so that jobs never wait
   * behind plans that users request. The caller must limit the number of these calls.
   */
  reportApart<R extends Report>(view: PlacementView, ask: R, signal: AbortSignal): Promise<ReportOf<R>>;
  /** Stops the service, and rejects all pending requests. */
  close(): Promise<void>;
}

export const direct_placement_service: PlacementService = {
  ...direct_placement,
  reportApart: (view, ask) => direct_placement.report(view, ask),
  close: async () => undefined,
};
