/**
 * Makes two versions of a disk with the real mkfs tools. Both are copied while mounted, so their journals are
 * dirty.
 */

import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { default_path } from '../../../src/drivers/process/program-path.ts';
import { runCommand } from '../../../src/drivers/process/run-command.ts';

export const disk_mib = 512;
export const large_file = randomBytes((20 << 20) + 123);

/**
 * Unusual file names, each as raw bytes and as Skein shows it. Each file contains the shown form of its name.
 */
export const odd_names: readonly (readonly [Buffer, string])[] = [
  [Buffer.from('-a "b" \'c\' | $(d) #*'), '-a "b" \'c\' | $(d) #*'],
  [Buffer.from('back\\x41\\'), 'back\\x5cx41\\x5c'],
  [Buffer.from('caf\xe9', 'latin1'), 'caf\\xe9'],
  [Buffer.from('line\n!exit\x1b[2J'), 'line\\x0a!exit\\x1b[2J'],
  [Buffer.from('日本語'), '日本語'],
];

const mount_points = ['', '/xfs', '/ntfs'];
const onEach = (command: (root: string) => string): string => mount_points.map(command).join('\n');

const script = `sparse disk ${disk_mib}M
run
part-init /dev/sda gpt
part-add /dev/sda p 2048 131071
part-add /dev/sda p 131072 262143
part-add /dev/sda p 262144 294911
part-add /dev/sda p 294912 -2048
pvcreate /dev/sda4
vgcreate vg0 /dev/sda4
lvcreate data vg0 320
mkfs ext4 /dev/sda1
mkfs ntfs /dev/sda2
mkfs xfs /dev/vg0/data
mkfs ext4 /dev/sda3 blocksize:1024
pwrite-device /dev/sda3 "this overwrites the group descriptors" 2048
mount /dev/sda1 /
mkdir /xfs
mkdir /ntfs
mount /dev/vg0/data /xfs
mount /dev/sda2 /ntfs
copy-in odd /
mkfifo 0600 /fifo
ln-s /etc/passwd /outside
${onEach((root) => `upload large ${root}/large\nwrite ${root}/versión first`)}
sync
!cp disk first
${onEach((root) => `rm ${root}/versión\nwrite ${root}/versión second`)}
sync
!cp disk second
`;

/** Writes the files `first` and `second`. */
export async function makeGuestDisks(cwd: string): Promise<void> {
  mkdirSync(join(cwd, 'odd'), { recursive: true });
  for (const [name, shown] of odd_names)
    writeFileSync(Buffer.concat([Buffer.from(`${cwd}/odd/`), name]), shown);
  writeFileSync(join(cwd, 'large'), large_file);
  const env = { PATH: default_path, TMPDIR: cwd, LIBGUESTFS_BACKEND_SETTINGS: 'force_tcg' };
  await runCommand(['guestfish'], { cwd, env, input: script, timeout_ms: 300_000 });
}
