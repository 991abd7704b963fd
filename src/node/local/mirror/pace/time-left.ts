/** Estimates how long each resync will still take, from its progress in the last minute. */

const window_ms = 60_000;
const least_ms = 2_000;

interface Copying {
  readonly disk: string;
  readonly left_bytes: number;
  readonly problem?: string;
  readonly stalled?: true;
}

interface Point {
  readonly at_ms: number;
  readonly bytes: number;
}

/**
 * Call the returned function regularly with the resyncs that are in progress. It adds `left_s` to those that
 * are making progress.
 * @param dataLeft Returns how many bytes of a disk are left without counting its holes, if that is known.
 * @param pauseMs Returns how long the copying of a disk may pause between its bursts. A shorter observation
 * could see only the end of one burst.
 */
export function createTimeLeft(
  now_ms: () => number,
  dataLeft: (disk: string) => number | undefined,
  pauseMs: (disk: string) => number = () => 0,
) {
  let histories = new Map<string, readonly Point[]>();
  return <T extends Copying>(copies: readonly T[]): readonly (T & { readonly left_s?: number })[] => {
    const [before, at_ms] = [histories, now_ms()];
    histories = new Map();
    return copies.map((copy) => {
      if (copy.problem !== undefined || copy.stalled) return copy;
      const bytes = Math.min(copy.left_bytes, dataLeft(copy.disk) ?? Infinity);
      // Keep separate histories for amounts that include holes and amounts that do not, because they cannot
      // be compared.
      const key = `${copy.disk} ${dataLeft(copy.disk) === undefined}`;
      const span_ms = Math.max(least_ms, pauseMs(copy.disk));
      const points = (before.get(key) ?? []).filter(
        (point) => at_ms - point.at_ms <= Math.max(window_ms, 2 * span_ms) && point.bytes >= bytes,
      );
      histories.set(key, [...points, { at_ms, bytes }]);
      const [first] = points;
      if (first === undefined || first.bytes === bytes || at_ms - first.at_ms < span_ms) return copy;
      return { ...copy, left_s: Math.ceil((bytes * (at_ms - first.at_ms)) / (first.bytes - bytes) / 1000) };
    });
  };
}
