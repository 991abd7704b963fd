/**
 * Finds the file systems that the kernel has made read-only after an error, by parsing the text of
 * /proc/self/mountinfo.
 *
 * When an administrator mounts a file system read-only, both the mount and the file system have the option
 * `ro`. When the kernel stops writing after an error, only the file system has it.
 */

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

function parseLine(line: string): Mount | null {
  // ID parent major:minor root MOUNTPOINT OPTIONS [optional fields] - type source SUPER_OPTIONS
  const [before = '', after] = line.split(' - ');
  if (after === undefined) return null;
  const [, , , , at = '', options = ''] = before.split(' ');
  const [type = '', , super_options = ''] = after.split(' ');
  const has = (list: string, option: string) => list.split(',').includes(option);
  const writable = has(options, 'rw') && !never_writable.has(type);
  return {
    writable,
    at: at.replace(/\\(\d{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8))),
    gave_up: writable && has(super_options, 'ro'),
  };
}

/** The mount that `directory` is on. */
export function mountOf(mountinfo: string, directory: string): Mount | null {
  return (
    mountinfo
      .split('\n')
      .flatMap((line) => parseLine(line) ?? [])
      .filter(({ at }) => at === '/' || directory === at || directory.startsWith(`${at}/`))
      // Choose the longest mount point. Of several mounts at the same place, the last is the visible one.
      .reduce<Mount | null>((best, mount) => (best && best.at.length > mount.at.length ? best : mount), null)
  );
}

/**
 * Returns the mount points of the file systems that hold any of `directories` and that the kernel has made
 * read-only.
 */
export function wentReadOnly(mountinfo: string, directories: readonly string[]): readonly string[] {
  const found = directories.flatMap((directory) => {
    const mount = mountOf(mountinfo, directory);
    return mount?.gave_up ? [mount.at] : [];
  });
  return [...new Set(found)];
}
