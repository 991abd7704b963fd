/** Reads the directory of a guest, and the signs in it that the guest is in use. */

import { posix } from 'node:path';
import type { Obstacle, SourceFile, SourceHost } from '../types.ts';
import { decodeSettings, max_settings_bytes, quoted, Settings } from './settings.ts';

export interface GuestFiles {
  /** The resolved path of the .vmx file. */
  readonly path: string;
  readonly vmx: Settings;
  /** The names of all files beside it. */
  readonly names: readonly string[];
}

/** BusyBox's `ls` replaces characters outside ASCII, so the shell lists the files. */
async function matching(host: SourceHost, directory: string, patterns: string): Promise<string[]> {
  const script = `cd "$1" && ls >/dev/null && for f in ${patterns}; do [ ! -e "$f" ] || printf '%s\\n' "$f"; done`;
  return (await host.run(['sh', '-c', script, 'sh', directory])).split('\n').filter(Boolean).sort();
}

export const namesIn = (host: SourceHost, directory: string): Promise<string[]> =>
  matching(host, directory, '* .lck-*');

/** Returns the relative paths of the guests and templates in a directory and its direct subdirectories. */
export const configurationsIn = (host: SourceHost, directory: string): Promise<string[]> =>
  matching(host, directory, '*.[vV][mM][xX] */*.[vV][mM][xX] *.vmtx */*.vmtx');

export async function readSettings(host: SourceHost, file: SourceFile): Promise<Settings> {
  return new Settings(decodeSettings(await host.head(file, max_settings_bytes + 1), file.path), file.path);
}

export async function readGuestFiles(host: SourceHost, file: SourceFile): Promise<GuestFiles> {
  return {
    path: file.path,
    vmx: await readSettings(host, file),
    names: await namesIn(host, posix.dirname(file.path)),
  };
}

export const suspended: Obstacle = {
  reason: 'it is suspended (resume it in VMware, and shut it down)',
  remedy: null,
};

export function fileObstacles({ vmx, names }: GuestFiles): readonly Obstacle[] {
  // A snapshot with memory has a .vmem file too, which stays when the guest is off.
  const signs = names.filter((name) => /^\.lck-|\.(lck|vswp)$|(?<!-snapshot\d+)\.vmem$/i.test(name));
  const advice = 'shut it down and close it in VMware; delete such files only if it runs on no host';
  if (vmx.text('checkpoint.vmState') !== undefined)
    return [
      { reason: `${suspended.reason}, according to checkpoint.vmState in its .vmx file`, remedy: null },
    ];
  if (signs.length === 0) return [];
  return [{ reason: `it has the lock or swap file ${quoted(signs[0]!)} (${advice})`, remedy: null }];
}
