/**
 * Detects resyncs of secondary replicas that make no progress, for `cluster verify`, the health report and
 * metrics.
 */

const stalled_after_ms = 60_000;

interface Copying {
  readonly disk: string;
  readonly left_bytes: number;
}

/**
 * Call the returned function regularly with the resyncs that are in progress. It marks those that have made
 * no progress for a minute as stalled.
 * @param pauseMs Returns the extra time for which a disk's speed limit may keep its resync from making
 * progress.
 */
export function createStallWatch(now_ms: () => number, pauseMs: (disk: string) => number = () => 0) {
  let last = new Map<string, { readonly left_bytes: number; readonly advanced_ms: number }>();
  return <T extends Copying>(copies: readonly T[]): readonly (T & { readonly stalled?: true })[] => {
    const before = last;
    last = new Map();
    return copies.map((copy) => {
      const { disk, left_bytes } = copy;
      const was = before.get(disk);
      const advanced_ms = was === undefined || left_bytes < was.left_bytes ? now_ms() : was.advanced_ms;
      last.set(disk, { left_bytes, advanced_ms });
      return now_ms() - advanced_ms < stalled_after_ms + pauseMs(disk) ? copy : { ...copy, stalled: true };
    });
  };
}
