/**
 * A small Linux guest with Debian's qemu-ga, which is unpacked and not installed. It mounts its disk and
 * counts on its console after each synced write. By default it has no driver for the power button. With the
 * kernel argument `button`, it has that driver but no guest agent.
 */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';

const make_initrd = fileURLToPath(
  new URL('../../../src/drivers/os/definitions/skein-busybox/make-initrd', import.meta.url),
);

export const guest_address = '192.0.2.9';

const init = `#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
exec >/dev/ttyS0 2>&1
for module in $(grep -v -e button -e evdev /lib/first) virtio_console.ko; do insmod /lib/$module; done
ip link set lo up
ip link set eth0 up
ip addr add ${guest_address}/24 dev eth0
mount -t ext4 /dev/vda /mnt
if grep -qw button /proc/cmdline; then
  insmod /lib/button.ko
  insmod /lib/evdev.ko
  event=$(basename $(dirname $(dirname $(grep -l 'Power Button' /sys/class/input/event*/device/name))))
  (dd if=/dev/input/$event of=/dev/null bs=24 count=1; /sbin/shutdown) &
else
  until [ -e /dev/vport*p1 ]; do sleep 0.1; done
  /qemu-ga --path /dev/vport*p1 --statedir /run --pidfile /run/qemu-ga.pid &
fi
count=0
until [ -e /run/shutdown ]; do
  count=$((count + 1))
  echo $count >/mnt/count && sync /mnt/count && echo "WROTE $count"
  sleep 0.2
done
umount /mnt && echo UNMOUNTED
poweroff -f
`;

function run(argv: readonly string[], cwd: string): string {
  return execFileSync(argv[0] ?? '', argv.slice(1), { cwd, encoding: 'utf8', timeout: 120_000 });
}

/** Builds the guest in `dir`, and returns the hypervisor parameters that boot it. */
export function buildAgentGuest(dir: string): string {
  const root = join(dir, 'root');
  const add = (path: string, content: string | Buffer): void => {
    fs.mkdirSync(dirname(join(root, path)), { recursive: true });
    fs.writeFileSync(join(root, path), content, { mode: 0o755 });
  };
  run([make_initrd, dir], dir);
  run(['apt-get', '-qq', '-o', 'APT::Sandbox::User=root', 'download', 'qemu-guest-agent'], dir);
  run(['dpkg-deb', '--extract', ...fs.globSync('*.deb', { cwd: dir }), 'package'], dir);
  const program = join(dir, 'package/usr/sbin/qemu-ga');
  add('qemu-ga', fs.readFileSync(program));
  // QEMU needs the same libraries, so this machine has them.
  for (const library of run(['ldd', program], dir).match(/\/\S+/g) ?? [])
    add(library, fs.readFileSync(library));
  const kernel = fs.readFileSync(join(dir, 'vmlinuz'));
  const version = fs.globSync('/boot/vmlinuz-*').find((path) => fs.readFileSync(path).equals(kernel));
  const modules = String(version).replace('/boot/vmlinuz-', '/lib/modules/');
  const [module = ''] = fs.globSync(`${modules}/kernel/drivers/char/virtio_console.ko*`);
  add('lib/virtio_console.ko', fs.readFileSync(module));
  add('sbin/shutdown', '#!/bin/sh\ntouch /run/shutdown\n');
  add('init', init);
  const input = fs.readdirSync(root, { recursive: true }).join('\n');
  const options = { cwd: root, input, timeout: 60_000, maxBuffer: 64 << 20 };
  // The kernel unpacks both archives, and the files of the second win.
  fs.appendFileSync(
    join(dir, 'initrd.gz'),
    gzipSync(execFileSync('cpio', ['--quiet', '-o', '-H', 'newc'], options), { level: 1 }),
  );
  return `kernel_path=${dir}/vmlinuz,initrd_path=${dir}/initrd.gz`;
}
