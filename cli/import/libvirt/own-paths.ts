/** Tells the places for guests' disks from those of the host's own files. All paths are resolved ones. */

import { isWithin } from '../image-chain.ts';
import type { SourceFile } from '../types.ts';

const system_dirs =
  /^\/(etc|proc|sys|boot|dev|s?bin|lib\d*|run(?!\/media\/)|usr(?!\/local\/)|usr\/local\/etc|var\/(log|spool|mail|lib\/skein))\//;
/** A user's own libvirt keeps its files in these hidden directories. */
const session_dirs =
  /\/\.(local\/share\/(libvirt|gnome-boxes)\/images|config\/libvirt\/qemu\/(nvram|swtpm))\//;

const isHidden = (path: string): boolean => path.replace(session_dirs, '/').includes('/.');

export const isSystemPath = (path: string): boolean => system_dirs.test(path);

export const isDevice = (file: SourceFile): boolean => file.stamp === null;

/** Whether this is a regular file in a place that is neither the system's nor hidden. */
export const isDataFile = (file: SourceFile): boolean =>
  !isDevice(file) && !isSystemPath(file.path) && !isHidden(file.path);

/**
 * Whether a file is below a path that the user has named. A hidden or system directory must be named itself.
 */
export function isBelow({ path }: SourceFile, roots: readonly string[]): boolean {
  return roots.some(
    (root) =>
      isWithin(path, [root]) &&
      !isHidden(path.slice(root.replace(/\/$/, '').length)) &&
      (!isSystemPath(path) || isSystemPath(`${root}/`)),
  );
}
