/**
 * Confines a QEMU that opens its files as root and then drops its access to the host's files (`use_chroot`),
 * its root user (`security_model`), or both. Files that QEMU must read later are copied into its working
 * directory, the jail, which the unprivileged user cannot write to. For a QEMU in the sandbox
 * (sandbox/sandbox.ts), only that directory is used.
 */

import { existsSync } from 'node:fs';
import { chmod, mkdir, open, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { changesRoot, changesUser, isConfined, isSandboxed } from '../../../config/hypervisors/kvm-values.ts';
import { runCommand } from '../../process/run-command.ts';
import type { GuestSpec } from '../types.ts';
import type { GuestFiles } from './guest-directory.ts';

type Params = GuestSpec['hvparams'];

const help_timeout_ms = 10_000;
/** The group ID for UIDs from the UID pool. They need no account, and so have no group of their own. */
const nogroup = 65_534;

/**
 * Creates the directory in which QEMU is to be started, and returns the QEMU arguments that confine it.
 * @param uid The UID from the UID pool, or null if the guest does not use the pool.
 */
export async function confine(
  qemu: string,
  params: Params,
  { jail }: GuestFiles,
  uid: number | null,
): Promise<readonly string[]> {
  await rm(jail, { recursive: true, force: true });
  if (!isConfined(params) && !isSandboxed(params)) return [];
  await mkdir(jail);
  // The mode of the parent directory keeps other users out.
  await chmod(jail, 0o755);
  if (isSandboxed(params)) return [];
  // Later versions of QEMU replace both `-chroot` and `-runas` with `-run-with`.
  const { stdout } = await runCommand([qemu, '-help'], { timeout_ms: help_timeout_ms });
  const option = (old: string, key: string, value: string) =>
    stdout.includes(`\n${old} `) ? [old, value] : ['-run-with', `${key}=${value}`];
  const user = uid === null ? String(params['security_domain']) : `${uid}:${nogroup}`;
  return [
    ...(changesRoot(params) ? option('-chroot', 'chroot', '.') : []),
    ...(changesUser(params) ? option('-runas', 'user', user) : []),
  ];
}

/**
 * Makes the named files of a directory readable for QEMU, by copying them into its jail if it has one.
 * Returns the directory under which QEMU finds them.
 */
export async function handIn(
  { jail }: GuestFiles,
  directory: string,
  names: readonly string[],
): Promise<string> {
  if (!existsSync(jail)) return directory;
  // Empty the jail first, so that no file is written through a symbolic link. A QEMU that is still root may
  // have left such a link.
  await takeBack({ jail });
  for (const name of names) {
    const handle = await open(join(jail, name), 'wx');
    try {
      await handle.writeFile(await readFile(join(directory, name)));
      await handle.chmod(0o644);
    } finally {
      await handle.close();
    }
  }
  return '.';
}

/** Removes all files that {@link handIn} copied into the jail. */
export async function takeBack({ jail }: Pick<GuestFiles, 'jail'>): Promise<void> {
  if (!existsSync(jail)) return;
  for (const name of await readdir(jail)) await rm(join(jail, name), { force: true });
}
