/** Asks `qemu-img map` for the holes of a raw image, because Node cannot seek to holes. */

import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import type { DiskAccess } from '../types.ts';
import { uriFileName } from '../uri/disk-uri.ts';
import { all_data, type DataMap, orAllData, RangeBuilder } from './data-map.ts';

const timeout_ms = 60_000;
/** Reading this little is faster than starting a program. */
const always_read_bytes = 16 << 20;

/** Block devices report no holes. What lies beyond the end of a short image counts as data. */
export function mapImage(image: DiskAccess, signal?: AbortSignal): DataMap {
  if (image.kind === 'block') return all_data;
  const file = image.kind === 'uri' ? [uriFileName(image.uri)] : ['-f', 'raw', image.path];
  return orAllData(async (offset, end) => {
    if (end - offset <= always_read_bytes) return all_data(offset, end);
    const builder = new RangeBuilder(offset);
    const range = [`--start-offset=${offset}`, `--max-length=${end - offset}`];
    try {
      await runCommand(['qemu-img', 'map', '--output=json', '--force-share', ...range, ...file], {
        timeout_ms,
        signal,
        max_output_bytes: 4_096,
        onLine(line, stream) {
          const json = stream === 'stdout' ? /\{.*\}/.exec(line)?.[0] : undefined;
          if (json === undefined) return;
          if (builder.is_full) throw new DriverError('failed', 'the range has enough extents');
          const { start, length, zero } = JSON.parse(json) as Record<'start' | 'length', number> & {
            zero?: boolean;
          };
          builder.dataUntil(Math.min(end, zero === true ? start : start + length));
          builder.holeUntil(Math.min(end, start + length));
        },
      });
      builder.dataUntil(end);
    } catch (error) {
      // What the program has reported until then is true.
      if (builder.range.end === offset) throw error;
    }
    return builder.range;
  });
}
