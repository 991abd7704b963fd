/**
 * Builds the disk, kernel and initrd of a Debian guest with PostgreSQL. It has no boot loader and no udev,
 * because it runs under slow emulation.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { debianRoot } from '../support/systemd-container.ts';
import { slow_ms } from './hosts.ts';

const packages = [
  'linux-image-cloud-amd64',
  'tiny-initramfs',
  'postgresql',
  'acpid',
  'iproute2',
  'e2fsprogs',
  'sudo',
];

/** A shell script that runs chrooted into the guest's root file system. */
const configure = `
mktirfs -o /initrd -m no -M no --include-modules=virtio_blk,virtio_net,button,evdev "$(ls /lib/modules)"
cp /vmlinuz /kernel
echo '/dev/vda / ext4 errors=remount-ro 0 0' >/etc/fstab
echo db >/etc/hostname
echo '127.0.0.1 localhost db' >/etc/hosts

cd /etc/postgresql/*/main
printf '%s\\n' "listen_addresses = '*'" 'ssl = off' 'jit = off' >conf.d/test.conf
echo 'host all postgres 192.0.2.1/32 trust' >>pg_hba.conf
/usr/lib/postgresql/*/bin/pg_checksums --enable --no-sync /var/lib/postgresql/*/main
echo 'postgres ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/postgres

printf '%s\\n' 'event=button/power' 'action=systemctl poweroff' >/etc/acpi/events/power
cat >/etc/systemd/system/address.service <<'END'
[Service]
Type=oneshot
ExecStart=ip address add \${ADDRESS}/24 dev eth0
ExecStart=ip link set eth0 up
[Install]
WantedBy=multi-user.target
END
systemctl enable address.service acpid.service
systemctl mask timers.target getty.target e2scrub_reap.service ldconfig.service systemd-firstboot.service
systemd-machine-id-setup

# Every resync, comparison and backup reads the whole disk. Only the JIT compiler needs LLVM and Z3.
rm -r /boot/* /lib/modules /usr/share/doc /usr/share/locale /usr/share/man /usr/share/i18n
rm -r /usr/lib/*/gconv /usr/lib/*/libLLVM* /usr/lib/*/libz3* /usr/lib/postgresql/*/lib/llvmjit*`;

/**
 * A shell script that builds the image. An overlay keeps the cached root unchanged, and disappears with the
 * mount namespace.
 */
const build = `root=$1 configure=$2
mkdir upper work merged guest
mount -t overlay overlay -o "lowerdir=$root,upperdir=upper,workdir=work" merged
chroot merged sh -ec "$configure"
mv merged/kernel merged/initrd guest/
mkfs.ext4 -q -b 4096 -m 0 -E assume_storage_prezeroed=1 -d merged guest/disk 1G
chmod -R a+rX guest`;

/** Puts the files `disk`, `kernel` and `initrd` into `dir`. They are cached beside the root. */
export async function copyGuestImage(dir: string): Promise<void> {
  const root = await debianRoot('trixie', packages);
  const hash = createHash('sha256').update(configure).update(build).digest('hex');
  const cached = `${root}-guest-${hash.slice(0, 8)}`;
  const run = promisify(execFile);
  if (!existsSync(cached)) {
    const partial = mkdtempSync(`${cached}.`);
    try {
      const options = { cwd: partial, timeout: slow_ms };
      await run('unshare', ['--mount', 'sh', '-ec', build, 'sh', root, configure], options);
      renameSync(join(partial, 'guest'), cached);
    } finally {
      rmSync(partial, { recursive: true, force: true });
    }
  }
  // With holes, the guest's disk is sparse too, so that it can run out of space.
  await run('cp', ['--recursive', '--sparse=always', cached, dir], { timeout: slow_ms });
}
