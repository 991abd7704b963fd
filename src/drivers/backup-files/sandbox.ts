/** The command line that runs guestfish without privileges, a network, or a view of other processes. */

import { stat } from 'node:fs/promises';
import { parser_uid } from '../image/unprivileged.ts';
import { containedArgv } from '../process/contained-argv.ts';

/** Where guestfish sees the directory of its backup. It can write only to `work` in there. */
export const sandbox_dir = '/tmp';

/** The empty mounts hide the host's sockets, and the other directories that anybody may write to. */
const mounts = `mount -n --bind -- "$0" ${sandbox_dir}
for dir in /var/tmp /dev/shm /run; do mount -n -t tmpfs -o ro,mode=755 none "$dir"; done
exec "$@"`;

export async function sandboxedGuestfish(directory: string, use_kvm: boolean): Promise<readonly string[]> {
  // If /dev/kvm belongs to root's group, guestfish is not given that group, and libguestfs falls back to
  // emulation.
  const kvm_gid = use_kvm ? (await stat('/dev/kvm')).gid : 0;
  const groups = kvm_gid === 0 ? '--clear-groups' : `--groups=${kvm_gid}`;
  return containedArgv([
    'unshare',
    '--net',
    '--ipc',
    '--mount',
    '/bin/sh',
    '-ec',
    mounts,
    directory,
    'setpriv',
    `--reuid=${parser_uid}`,
    `--regid=${parser_uid}`,
    groups,
    '--no-new-privs',
    '--',
    // If memory runs out, the kernel kills this process before any guest.
    'choom',
    '-n',
    '1000',
    '--',
    'prlimit',
    '--core=0',
    'env',
    `TMPDIR=${sandbox_dir}/work`,
    `XDG_RUNTIME_DIR=${sandbox_dir}/work`,
    'LIBGUESTFS_BACKEND=direct',
    'LIBGUESTFS_MEMSIZE=768',
    ...(use_kvm ? [] : ['LIBGUESTFS_BACKEND_SETTINGS=force_tcg']),
    'guestfish',
  ]);
}
