/** A guest with Debian's generic kernel, because the cloud kernel has no drivers for AHCI and e1000e. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { dependency, run, unpack, writeInitrd } from './xen-image.ts';

const modules = ['ahci', 'vmw_pvscsi', 'sd_mod', 'sr_mod', 'e1000e', 'vmxnet3'];

/**
 * The guest's init script. It prints a line for each round in which it has read back new data from its disk
 * and reached its gateway.
 */
const init = `#!/busybox sh
/busybox mkdir -p /bin /dev /proc /sys
/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
for module in /modules/*; do insmod "$module"; done
ip address add 10.0.2.15/24 dev eth0; ip link set eth0 up
until [ -b /dev/sda ]; do sleep 1; done
while sleep 0.3; do
  head -c 4096 /dev/urandom >/data
  dd if=/data of=/dev/sda bs=4096 conv=fsync 2>/dev/null
  dd if=/dev/sda bs=4096 count=1 iflag=direct 2>/dev/null | cmp - /data || echo DAMAGED
  ping -c 1 -W 1 10.0.2.2 >/dev/null || continue
  controller=$(readlink -f /sys/block/sda | sed 's,/\\(ata\\|host\\)[0-9].*,,')
  drivers=$(for each in $controller /sys/class/net/eth*/device; do basename $(readlink $each/driver); done)
  echo works: $drivers $(for cd in /dev/sr?; do dd if=$cd bs=1 skip=32808 count=7 2>/dev/null; echo; done | sort) end
done
`;

/** Writes an initrd with this script and these drivers, and returns the path of the kernel. */
export function genericKernel(initrd: string, script: string, drivers: readonly string[]): string {
  const kernel = dependency('linux-image-amd64', /(?<=Depends: )linux-image-\S+/);
  const version = kernel.slice('linux-image-'.length);
  const cache = process.env['SKEIN_TEST_CACHE'] || join(tmpdir(), 'skein-test-cache');
  const root = join(cache, `devices-${kernel}`);
  if (!fs.existsSync(root)) {
    fs.mkdirSync(cache, { recursive: true });
    const work = fs.mkdtempSync(`${root}.`);
    try {
      unpack([kernel], work, work);
      run(['depmod', '--basedir', work, version]);
      fs.renameSync(work, root);
    } finally {
      fs.rmSync(work, { recursive: true, force: true });
    }
  }
  const needed = run(['modprobe', '-d', root, '-S', version, '--all', '--show-depends', ...drivers]);
  writeInitrd(initrd, script, [...new Set(needed.match(/(?<=^insmod )\S+/gm))]);
  return `${root}/boot/vmlinuz-${version}`;
}

/** Returns the hypervisor parameters that boot the guest. Its initrd is written to `dir`. */
export function deviceGuest(dir: string): string {
  const initrd = join(dir, 'devices.initrd');
  return `kernel_path=${genericKernel(initrd, init, modules)},initrd_path=${initrd},kernel_args=cryptomgr.notests`;
}
