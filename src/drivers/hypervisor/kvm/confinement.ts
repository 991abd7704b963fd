/**
 * A QEMU that opens what it needs as root, and then gives up its view of the host's files (`use_chroot`), its
 * user (`security_model`), or both. What it must read later is put into its working directory, where it can
 * write nothing as that user. A QEMU in the sandbox (sandbox/sandbox.ts) uses only that directory.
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
/** Users of the pool need no account, and so have no group of their own. */
const nogroup = 65_534;

/**
 * Makes the directory that QEMU is to be started in, and answers its arguments.
 * @param uid from the pool; null: none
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
  // Others are kept out by the directory above.
  await chmod(jail, 0o755);
  if (isSandboxed(params)) return [];
  // Later versions of QEMU have `-run-with` for both.
  const { stdout } = await runCommand([qemu, '-help'], { timeout_ms: help_timeout_ms });
  const option = (old: string, key: string, value: string) =>
    stdout.includes(`\n${old} `) ? [old, value] : ['-run-with', `${key}=${value}`];
  const user = uid === null ? String(params['security_domain']) : `${uid}:${nogroup}`;
  return [
    ...(changesRoot(params) ? option('-chroot', 'chroot', '.') : []),
    ...(changesUser(params) ? option('-runas', 'user', user) : []),
  ];
}

/** Lets QEMU read these files of a directory; answers where it finds them. */
export async function handIn(
  { jail }: GuestFiles,
  directory: string,
  names: readonly string[],
): Promise<string> {
  if (!existsSync(jail)) return directory;
  // Never through a link: a QEMU that is still root may have left one.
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

/** Removes all that was handed in. */
export async function takeBack({ jail }: Pick<GuestFiles, 'jail'>): Promise<void> {
  if (!existsSync(jail)) return;
  for (const name of await readdir(jail)) await rm(join(jail, name), { force: true });
}
