/**
 * Finds the file systems that the kernel has made read-only after an error, by parsing the text of
 * /proc/self/mountinfo.
 *
 * When an administrator mounts a file system read-only, both the mount and the file system have the option
 * `ro`. When the kernel stops writing after an error, only the file system has it.
 */

import { mountOf } from '../storage/mount-info.ts';

interface Mount {
  readonly at: string;
  /** It was mounted for writing. */
  readonly writable: boolean;
  readonly gave_up: boolean;
}

/** The file system types that are always read-only. */
const never_writable: ReadonlySet<string> = new Set([
  'squashfs',
  'iso9660',
  'udf',
  'erofs',
  'cramfs',
  'romfs',
]);

/** Returns the state of the mount that `directory` is on. */
export function mountState(mountinfo: string, directory: string): Mount | null {
  const mount = mountOf(mountinfo, directory);
  if (mount === undefined) return null;
  const writable = mount.flags.split(',').includes('rw') && !never_writable.has(mount.type);
  return { at: mount.point, writable, gave_up: writable && mount.options.split(',').includes('ro') };
}

/**
 * Returns the mount points of the file systems that hold any of `directories` and that the kernel has made
 * read-only.
 */
export function wentReadOnly(mountinfo: string, directories: readonly string[]): readonly string[] {
  const found = directories.flatMap((directory) => {
    const mount = mountState(mountinfo, directory);
    return mount?.gave_up ? [mount.at] : [];
  });
  return [...new Set(found)];
}
