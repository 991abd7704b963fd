/**
 * Gives a script of an OS definition a path for each disk, and a block device unless the definition asks for
 * files.
 */

import { join } from 'node:path';
import { filesFor } from '../storage/storage-files.ts';
import { type DiskFiles, withDiskFiles } from '../storage/uri/uri-files.ts';
import { type LoopOptions, withLoopDevices } from './loop-devices.ts';
import type { OsDefinition, OsRun } from './types.ts';

/**
 * If a definition contains this file, disks that are files are passed to it directly, without loop devices.
 */
const files_marker = 'skein_takes_files';

export interface ScriptDisks extends DiskFiles {
  readonly block_devices: readonly boolean[];
}

export async function withScriptDisks(
  run: OsRun,
  definition: OsDefinition,
  { signal, read_only, onProblem }: Omit<LoopOptions, 'prefix'> & { readonly signal: AbortSignal },
  use: (disks: ScriptDisks) => Promise<void>,
): Promise<void> {
  const takes_files = (await filesFor(join(definition.path, files_marker)).readdir(definition.path)).includes(
    files_marker,
  );
  const disks = run.guest.disks.map(({ path }, index) => ({
    path,
    size_mib: run.disk_sizes_mib[index] ?? 0,
  }));
  await withDiskFiles(
    disks,
    { signal, read_only, ...(run.admit && { admit: run.admit }) },
    async ({ paths, prefix }) => {
      await run.opened?.();
      const are_devices = await Promise.all(
        paths.map(async (path) => (await filesFor(path).stat(path)).is_block_device),
      );
      // Nothing fences or mirrors the writes of an export script, so it gets a read-only device even for a
      // block device.
      const files = paths.map((path, at) => (takes_files || (are_devices[at] && !read_only) ? null : path));
      await withLoopDevices(files, { prefix, read_only, onProblem }, (loops) =>
        use({
          prefix,
          paths: paths.map((path, at) => loops[at] ?? path),
          block_devices: are_devices.map((is_device, at) => is_device || loops[at] !== null),
        }),
      );
    },
  );
}
