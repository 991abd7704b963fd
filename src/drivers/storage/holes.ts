/**
 * Finds the parts of a sparse image that read as zeros, so that a copy need not read them. It looks at one
 * window at a time, so its memory use does not grow with the disk. Whatever is not known to be a hole counts
 * as data.
 */

import { bytes_per_mib } from '../../text/quantities.ts';
import { runCommand } from '../process/run-command.ts';
import type { DiskAccess } from './types.ts';

const window_mib = 1024;
const timeout_ms = 60_000;
/** If the output of `qemu-img map` for a window exceeds this size, the whole window counts as data. */
const max_output_bytes = 8 << 20;

/** Resolves to a byte for each MiB of the window with this number: 1 if that MiB is a hole. */
export type WindowReader = (window: number) => Promise<Uint8Array>;
/** Whether all of a range, given in bytes, is in holes. */
export type IsHole = (offset: number, length: number) => Promise<boolean>;

interface Extent {
  readonly start: number;
  readonly length: number;
  readonly zero: boolean;
}

export function readHoles(access: DiskAccess, signal?: AbortSignal): WindowReader {
  return async (window) => {
    const holes = new Uint8Array(window_mib);
    if (access.kind !== 'file') return holes;
    const range = [
      `--start-offset=${window * window_mib * bytes_per_mib}`,
      `--max-length=${window_mib * bytes_per_mib}`,
    ];
    const argv = ['qemu-img', 'map', '--force-share', '--output=json', '-f', 'raw', ...range, access.path];
    const extents: readonly Extent[] = await runCommand(argv, {
      timeout_ms,
      max_output_bytes,
      ...(signal && { signal }),
    })
      .then(({ stdout }) => JSON.parse(stdout))
      .catch(() => []);
    for (const { start, length, zero } of extents) {
      const from = start / bytes_per_mib - window * window_mib;
      if (zero && from >= 0) holes.fill(1, Math.ceil(from), Math.floor(from + length / bytes_per_mib));
    }
    return holes;
  };
}

/**
 * Returns a hole test for a reader that goes from the start of a disk to its end. It caches the last two
 * windows.
 */
export function holesBy(readWindow: WindowReader): IsHole {
  const windows = new Map<number, Promise<Uint8Array>>();
  return async (offset, length) => {
    for (let at = Math.floor(offset / bytes_per_mib); at * bytes_per_mib < offset + length; at++) {
      const window = Math.floor(at / window_mib);
      const holes = windows.get(window) ?? readWindow(window);
      windows.set(window, holes).delete(window - 2);
      if ((await holes)[at % window_mib] !== 1) return false;
    }
    return length > 0;
  };
}
