/**
 * Asks for the holes of a volume on another host, and answers such questions. Releases up to 0.3.0 know only
 * windows of 1 GiB, with a byte for each MiB that is 1 for a hole. A question has both forms, and each
 * release answers the one that it knows.
 */

import {
  type DataMap,
  type MappedRange,
  orAllData,
  RangeBuilder,
} from '../../../drivers/storage/copy/data-map.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { MapAsk } from '../../base/peer-calls.ts';

const window_mib = 1024;
const window_bytes = window_mib * bytes_per_mib;
/** It is longer than the other host may take to map a large file. */
export const map_timeout_ms = 90_000;

/** A host that cannot answer, or whose release lacks the method, counts as having no holes. */
export const peerMap = (ask: (question: MapAsk) => Promise<MappedRange | Uint8Array>): DataMap =>
  orAllData(async (offset, end) => {
    const window = Math.floor(offset / window_bytes);
    const answer = await ask({ window, range: { offset, end } });
    if (!(answer instanceof Uint8Array)) return answer;
    const builder = new RangeBuilder(offset);
    for (let at = 0; at < window_mib; at++) {
      const until = Math.min(end, window * window_bytes + (at + 1) * bytes_per_mib);
      if (answer[at] === 1) builder.holeUntil(until);
      else builder.dataUntil(until);
    }
    return builder.range;
  });

export async function answerMap(map: DataMap, { window, range }: MapAsk): Promise<MappedRange | Uint8Array> {
  if (range !== undefined) return await map(range.offset, range.end);
  const start = window * window_bytes;
  const { data, end } = await map(start, start + window_bytes);
  const mibAt = (offset: number): number => (offset - start) / bytes_per_mib;
  const holes = new Uint8Array(window_mib).fill(1, 0, Math.floor(mibAt(end)));
  for (const { offset, length } of data)
    holes.fill(0, Math.floor(mibAt(offset)), Math.ceil(mibAt(offset + length)));
  return holes;
}
