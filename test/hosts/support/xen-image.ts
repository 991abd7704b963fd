/** Debian's Xen and kernel, unpacked into the test cache. Nothing is installed on this machine. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';

const dom0_modules = [
  'virtio_pci',
  '9pnet_virtio',
  '9p',
  'overlay',
  'virtio_console',
  'virtio_net',
  'virtio_blk',
  'virtio-rng',
  'xen-evtchn',
  'xen-gntdev',
  'xen-gntalloc',
  'xen-privcmd',
  'xenfs',
  'xen-blkback',
  'xen-netback',
  'xen_wdt',
  'loop',
  'bridge',
  'tun',
  'dm-mod',
];
const guest_modules = ['xen-blkfront', 'xen-netfront'];

/** The guest answers pings, writes a counter to its first disk, and has a shell on its console. */
const guest_init = `#!/busybox sh
/busybox mkdir -p /bin /sbin /dev /proc /sys
/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
for module in /modules/*; do insmod "$module"; done
printf '#!/bin/sh\\nexec /busybox poweroff -f\\n' > /sbin/poweroff
printf '#!/bin/sh\\nexec /busybox reboot -f\\n' > /sbin/reboot
chmod +x /sbin/*
ip address add "$address" dev eth0; ip link set eth0 up
n=0
while sleep 1; do
  n=$((n + 1)); echo "count $n" | dd of=/dev/xvda bs=512 conv=sync,fsync 2>/dev/null
done &
echo "the guest is up"
while :; do sh; done
`;

export function run(argv: readonly string[], cwd = '/'): string {
  return execFileSync(argv[0] ?? '', argv.slice(1), { cwd, encoding: 'utf8', timeout: 600_000 });
}

export function dependency(of: string, pattern: RegExp): string {
  const name = pattern.exec(run(['apt-cache', 'depends', of]))?.[0];
  if (name === undefined) throw new Error(`apt knows no package ${of}: run apt-get update on Debian`);
  return name;
}

/** Writes an initramfs with BusyBox, `init`, and the modules in the order in which they must be loaded. */
export function writeInitrd(file: string, init: string, modules: readonly string[]): void {
  const dir = `${file}.d`;
  fs.mkdirSync(join(dir, 'modules'), { recursive: true });
  for (const [index, module] of modules.entries())
    fs.copyFileSync(module, join(dir, 'modules', `${100 + index}-${basename(module)}`));
  run(['sh', '-c', 'cp "$(command -v busybox)" busybox'], dir);
  fs.writeFileSync(join(dir, 'init'), init, { mode: 0o755 });
  run(['sh', '-c', 'find . | cpio --quiet -o -H newc -O "$0"', file], dir);
  fs.rmSync(dir, { recursive: true });
}

/**
 * Extracts the ELF file from a compressed kernel. Xen can boot it directly, and decompressing takes long
 * under emulation.
 */
function decompressKernel(from: string, to: string): void {
  const image = fs.readFileSync(from);
  fs.writeFileSync(from, image.subarray(image.indexOf(Buffer.from('\xfd7zXZ\0', 'latin1'))));
  run(['sh', '-c', 'xz -dc --single-stream < "$0" > "$1"', from, to]);
}

export function unpack(packages: readonly string[], work: string, root: string): void {
  run(['apt-get', '-qq', '-o', 'APT::Sandbox::User=root', 'download', ...packages], work);
  for (const dir of ['bin', 'sbin', 'lib']) {
    fs.mkdirSync(join(root, 'usr', dir), { recursive: true });
    fs.symlinkSync(`usr/${dir}`, join(root, dir));
  }
  const extract = 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink -C "$1"';
  for (const file of fs.globSync('*.deb', { cwd: work })) {
    run(['sh', '-c', extract, file, root], work);
    fs.rmSync(join(work, file));
  }
}

/** The packages that apt would have to install for these. */
function withDependencies(packages: readonly string[]): readonly string[] {
  const plan = run(['apt-get', '-s', '--no-install-recommends', 'install', ...packages]);
  return [...new Set([...packages, ...(plan.match(/(?<=^Inst )\S+/gm) ?? [])])];
}

/**
 * A cached directory with `xen`, `vmlinux`, `dom0.initrd`, `guest.initrd`, and `root/`, which holds the files
 * of Xen's tools. dom0 runs the file `init` of its 9p share `share`.
 */
export function xenImage(): string {
  const kernel = dependency('linux-image-amd64', /(?<=Depends: )linux-image-\S+/);
  const xen = dependency('xen-system-amd64', /(?<=Depends: )xen-hypervisor-[\d.]+-amd64/);
  const cache = process.env['SKEIN_TEST_CACHE'] || join(tmpdir(), 'skein-test-cache');
  const dir = join(cache, `${xen}-${kernel}`);
  if (fs.existsSync(dir)) return dir;
  fs.mkdirSync(cache, { recursive: true });
  const work = fs.mkdtempSync(`${dir}.`);
  try {
    const [boot, result] = [join(work, 'boot'), join(work, 'result')];
    const tools = [`xen-utils-${xen.split('-')[2]}`, 'xenstore-utils', 'qemu-system-xen'];
    unpack(withDependencies(tools), work, join(result, 'root'));
    unpack([xen, kernel], work, boot);
    const version = kernel.slice('linux-image-'.length);
    run(['depmod', '--basedir', boot, version]);
    const files = (modules: readonly string[]): readonly string[] => {
      const needed = run(['modprobe', '-d', boot, '-S', version, '--all', '--show-depends', ...modules]);
      return [...new Set(needed.match(/(?<=^insmod )\S+/gm))];
    };
    const dom0_init = `#!/busybox sh
for module in /modules/*; do /busybox insmod "$module"; done
/busybox mkdir /share
/busybox mount -t 9p -o trans=virtio,version=9p2000.L,msize=512000 share /share
. /share/init
`;
    writeInitrd(join(result, 'dom0.initrd'), dom0_init, files(dom0_modules));
    writeInitrd(join(result, 'guest.initrd'), guest_init, files(guest_modules));
    decompressKernel(join(boot, 'boot', `vmlinuz-${version}`), join(result, 'vmlinux'));
    run(['sh', '-c', 'gzip -dc boot/xen-*-amd64.gz > "$0"', join(result, 'xen')], boot);
    fs.renameSync(result, dir);
  } finally {
    fs.rmSync(work, { recursive: true, force: true });
  }
  return dir;
}
