/** Checks whether any process of this host has a block device or a file open. */

import { runCommand } from '../process/run-command.ts';

const timeout_ms = 30_000;

/**
 * Whether a process has the device open. QEMU does not claim a device exclusively, so only /proc shows it.
 * The links there are read and not followed, so a hanging file system does not matter.
 * @param node the device's path without symbolic links
 */
export function isOpenInProcess(node: string): Promise<boolean> {
  // Match any prefix, because the link of a sandboxed QEMU begins with the path of its root directory.
  return hasOpenLink(`*${literal(node)}`);
}

/** Like {@link isOpenInProcess}, for a file of a file system that may be mounted anywhere. */
export function isOpenBelow(relative_path: string): Promise<boolean> {
  return hasOpenLink(`*/${literal(relative_path)}`);
}

const literal = (path: string): string => path.replace(/[*?[\\]/g, '\\$&');

async function hasOpenLink(pattern: string): Promise<boolean> {
  const processes = ['/proc', '-mindepth', '1', '-maxdepth', '3', '-regextype', 'posix-extended'];
  const descriptors = ['!', '-regex', '/proc/[0-9]+(/fd(/[0-9]+)?)?', '-prune', '-o'];
  const argv = ['find', ...processes, ...descriptors, '-lname', pattern, '-print', '-quit'];
  // The exit status is ignored, because `find` fails whenever a process exits during the search.
  const { stdout } = await runCommand(argv, { timeout_ms, allow_failure: true });
  return stdout !== '';
}
