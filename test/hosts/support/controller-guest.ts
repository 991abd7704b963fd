/** A disk from which a BIOS boots Linux, with drivers for all controllers and NICs that an import keeps. */
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { genericKernel } from './device-guest.ts';
import { run } from './xen-image.ts';

/** The guest writes only at this offset, behind its file system. */
export const scratch_mib = 32;

/** Prints a line for each round in which it has read back new data from each disk and reached its gateway. */
const init = `#!/busybox sh
/busybox mkdir -p /bin /dev /proc /sys
/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
for module in /modules/*; do insmod "$module"; done
ip address add 10.0.2.15/24 dev eth0; ip link set eth0 up
cpu=/sys/devices/system/cpu
echo "uuid $(cat /sys/class/dmi/id/product_uuid) cpus" $(cat $cpu/present $cpu/cpu0/topology/package_cpus_list $cpu/cpu0/topology/core_cpus_list) end
while sleep 0.3; do
  head -c 4096 /dev/urandom >/data
  count=0
  for disk in $(ls /dev/[sv]d?); do
    dd if=/data of=$disk bs=4096 seek=${scratch_mib * 256} conv=fsync 2>/dev/null
    dd if=$disk bs=4096 skip=${scratch_mib * 256} count=1 iflag=direct 2>/dev/null | cmp - /data || echo DAMAGED
    count=$((count + 1))
  done
  ping -c 1 -W 1 -s 1400 10.0.2.2 >/dev/null && echo "works: $count disks"
done
`;

/** Writes the disks to `dir`, and returns their paths. Linux gets no drivers except for `modules`. */
export function writeGuestDisks(
  dir: string,
  count: number,
  boot_disk: number,
  modules: readonly string[],
): readonly string[] {
  const paths = Array.from({ length: count }, (_disk, at) => join(dir, `disk${at}`));
  for (const path of paths) {
    writeFileSync(path, '');
    truncateSync(path, (scratch_mib + 1) << 20);
  }
  const image = paths[boot_disk]!;
  const kernel = genericKernel(join(dir, 'initrd'), init, [...modules, 'sd_mod']);
  const options = 'initrd=initrd console=ttyS0 quiet cryptomgr.notests no_timer_check';
  writeFileSync(join(dir, 'syslinux.cfg'), `SERIAL 0\nDEFAULT linux ${options}\n`);
  run(['mformat', '-i', image, '-T', String(scratch_mib * 2048), '-h', '16', '-s', '32', '::']);
  run(['mcopy', '-i', image, kernel, '::linux']);
  run(['mcopy', '-i', image, 'initrd', 'syslinux.cfg', '::'], dir);
  run(['syslinux', '--install', image]);
  return paths;
}
