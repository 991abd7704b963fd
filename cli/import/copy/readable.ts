/** Finds out that a guest's disks cannot be copied, while the guest still runs. No data leaves the source. */

import { bytes_per_mib } from '../../../src/text/quantities.ts';
import { transferProgress } from '../../output/transfer-progress.ts';
import type { Terminal } from '../../runtime/terminal.ts';
import { type Argv, ImportError, type SourceFile, type SourceGuest, type SourceHost } from '../types.ts';
import { readingTimeoutMs } from './checksums.ts';
import { namedDisks } from './copy-guest.ts';
import { dataRanges, mibOf, type Range, rangeArgv, segments } from './fetch-file.ts';
import { filesOf } from './flatten.ts';
import { qcow2Use } from './qcow2-tables.ts';

/** Runs a program on the source, and returns how many bytes it has printed, and its first complaint. */
async function drain(host: SourceHost, argv: Argv, size_mib: number, limit = '') {
  const script = `{ "$@" ${limit} | wc -c; } 2>&1`;
  const lines = (await host.run(['sh', '-c', script, 'sh', ...argv], readingTimeoutMs(size_mib)))
    .trim()
    .split('\n');
  const bytes = Number(lines.find((line) => /^ *\d+$/.test(line)));
  return { bytes, said: lines.find((line) => !/^ *\d/.test(line)) ?? `it ends after ${bytes} bytes` };
}

const unreadable = (what: string, said: string): ImportError =>
  new ImportError(`${what} cannot be read: ${said}`, 'check its storage and its permissions on the source');

/** Returns false if the guest's own hypervisor has locked the file, as ESXi does while the guest runs. */
async function readRanges(
  host: SourceHost,
  file: SourceFile,
  ranges: readonly Range[],
  advance?: (position_bytes: number) => void,
): Promise<boolean> {
  for (const [from, to] of segments(ranges, 0)) {
    const end = Math.min(file.size_bytes, to * bytes_per_mib);
    const { bytes, said } = await drain(host, rangeArgv(file, [from, to]), to - from);
    if (bytes === 0 && said.endsWith('resource busy')) return false;
    if (!(bytes >= end - from * bytes_per_mib)) throw unreadable(file.path, said);
    advance?.(end);
  }
  return true;
}

async function needWholeQcow2(host: SourceHost, file: SourceFile): Promise<void> {
  const { last_offset } = await qcow2Use(host, file);
  // The size is read last, because the guest may have extended the file meanwhile.
  if (last_offset < ((await host.file(file.path))?.size_bytes ?? 0)) return;
  throw new ImportError(
    `${file.path} is damaged: it refers to data beyond its end`,
    'repair the image on the source, as with qemu-img check -r all',
  );
}

/**
 * @param terminal If it is given, all data is read, with a progress bar. Otherwise only both ends are.
 * @throws ImportError with the first disk that cannot be read
 */
export async function needReadable(
  host: SourceHost,
  { content, activations = [] }: SourceGuest,
  terminal?: Terminal,
): Promise<void> {
  let needs_sums = false;
  for (const { title, disk } of namedDisks(content)) {
    if (disk.kind === 'archived') continue;
    terminal?.err(`Checking that ${title} can be read\n`);
    if (disk.kind === 'program') {
      const wanted = terminal ? disk.size_bytes : 1;
      const { bytes, said } = await drain(host, disk.argv, mibOf(wanted), terminal ? '' : '| head -c 1');
      if (!(bytes >= wanted)) throw unreadable(title, said);
      needs_sums = true;
      continue;
    }
    for (const layer of disk.layers)
      for (const file of filesOf(layer)) {
        needs_sums ||= file.stamp === null;
        // The source has deactivated this volume, and a check must not change the source.
        if (activations.length > 0 && (await host.file(file.path)) === null) continue;
        const size_mib = mibOf(file.size_bytes);
        const ends: readonly Range[] = [
          [0, Math.min(1, size_mib)],
          [Math.max(1, size_mib - 1), size_mib],
        ];
        if (!(await readRanges(host, file, ends))) continue;
        if (layer.format === 'qcow2' && file.stamp !== null) await needWholeQcow2(host, file);
        if (terminal === undefined) continue;
        using progress = transferProgress(terminal, 'Read', file.size_bytes);
        await readRanges(host, file, (await dataRanges(host, file)) ?? [[0, size_mib]], progress.show);
      }
  }
  // The copy of a device is compared with its source at the end.
  if (needs_sums) await host.run(['sha256sum', '/dev/null']);
}
