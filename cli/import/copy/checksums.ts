/**
 * Compares the copies of block devices and Ceph images with their source again. They have no modification
 * time, and another host can write to them without this one noticing.
 */

import { bytes_per_mib } from '../../../src/text/quantities.ts';
import type { Terminal } from '../../runtime/terminal.ts';
import { SourceChanged } from '../source-guard.ts';
import type { Argv, SourceFile, SourceHost } from '../types.ts';
import { localHash, mibOf, segments } from './fetch-file.ts';

export interface Checksum {
  readonly what: string;
  /** Prints the SHA-256 sum on the source. */
  readonly argv: Argv;
  readonly size_mib: number;
  readonly sum: string;
}

const read_range = `dd if="$1" bs=${bytes_per_mib} skip="$2" count="$3"`;
/** The page cache of the source would hide another host's writes. Not every `dd` can bypass it. */
const sum_range = `{ ${read_range} iflag=direct 2>/dev/null || ${read_range}; } | sha256sum`;
const least_timeout_ms = 120_000;
const timeout_ms_per_mib = 1_000;
const max_timeout_ms = 2 ** 31 - 1;

/** Returns how long a program may be silent while it reads this much. */
export const readingTimeoutMs = (size_mib: number): number =>
  Math.min(max_timeout_ms, least_timeout_ms + size_mib * timeout_ms_per_mib);

/** @param path The complete local copy of the device. */
export async function deviceChecksums(file: SourceFile, path: string): Promise<readonly Checksum[]> {
  const checksums: Checksum[] = [];
  for (const [from, to] of segments([[0, mibOf(file.size_bytes)]], 0)) {
    const argv = ['sh', '-c', sum_range, 'sh', file.path, String(from), String(to - from)];
    checksums.push({ what: file.path, argv, size_mib: to - from, sum: await localHash(path, [from, to]) });
  }
  return checksums;
}

/** @param path The complete local copy of what the program has printed. */
export async function programChecksum(
  what: string,
  program: Argv,
  size_bytes: number,
  path: string,
): Promise<Checksum> {
  const size_mib = mibOf(size_bytes);
  const argv = ['sh', '-c', '"$@" | sha256sum', 'sh', ...program];
  return { what, argv, size_mib, sum: await localHash(path, [0, size_mib]) };
}

/** @throws SourceChanged if the source has other data now */
export async function needSameContent(
  host: SourceHost,
  terminal: Terminal,
  checksums: readonly Checksum[],
): Promise<void> {
  for (const [at, { what, argv, size_mib, sum }] of checksums.entries()) {
    if (what !== checksums[at - 1]?.what) terminal.err(`Comparing ${what} with its copy\n`);
    if (!(await host.run(argv, readingTimeoutMs(size_mib))).startsWith(sum))
      throw new SourceChanged(`${what} changed on the source during the import, or cannot be read again`);
  }
}
