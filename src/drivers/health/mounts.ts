/**
 * Which file systems the kernel has made read-only because of an error. Pure: reads the text of
 * /proc/self/mountinfo.
 *
 * A person who mounts read-only sets it for the mount as well; the kernel that gives up writing sets it for
 * the file system alone.
 */

interface Mount {
  readonly at: string;
  /** It was mounted for writing. */
  readonly writable: boolean;
  readonly gave_up: boolean;
}

/** Read-only by nature. */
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
      // Of those mounted on the same place the last is what is seen.
      .reduce<Mount | null>((best, mount) => (best && best.at.length > mount.at.length ? best : mount), null)
  );
}

/** Mount points of those file systems that hold any of `directories` and went read-only by themselves. */
export function wentReadOnly(mountinfo: string, directories: readonly string[]): readonly string[] {
  const found = directories.flatMap((directory) => {
    const mount = mountOf(mountinfo, directory);
    return mount?.gave_up ? [mount.at] : [];
  });
  return [...new Set(found)];
}
