/** A Debian guest with cloud-init that reports over SSH what it sees of its machine. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { type Lab, onClient, rowOf, waitUntil } from '../../cluster/support.ts';
import { consoleLog } from '../../cluster/support-guest.ts';
import { debianRoot } from './systemd-container.ts';

/** An emulated guest on a busy machine boots within this time. */
export const slow_ms = 900_000;

/** The guest is reached through its NIC in this subnet, in which the lab's client is too. */
export const lan_prefix = '10.77.0.';

/**
 * Each key names a subject and one of its properties, such as `disk data: slot` or `nic MAC: name`. A disk is
 * known by the name that its file system holds, so that the facts follow the data.
 */
export type Report = Readonly<Record<string, string>>;

/** It uses the shell's own commands where it can, because each program takes long to start. */
const report_script = `
  say() { read -r value <"$2"; echo "$1=$value"; }
  udevadm settle; mount -a 2>/dev/null
  say 'machine: uuid' /sys/class/dmi/id/product_uuid
  say 'machine: product' /sys/class/dmi/id/product_name
  say 'machine: host bridge' /sys/bus/pci/devices/0000:00:00.0/device
  say 'machine: instance-id' /var/lib/cloud/data/instance-id
  say 'machine: host key' /etc/ssh/ssh_host_ed25519_key.pub
  for nic in /sys/class/net/e*; do
    read -r mac <$nic/address
    cd -P $nic/device/..
    echo "nic $mac: slot=\${PWD##*/}"
    echo "nic $mac: name=\${nic##*/}"
  done
  for disk in /dev/vd? /dev/sr?; do
    name=$(blkid -p -s LABEL -o value $disk)
    for link in /dev/disk/by-id/* /dev/disk/by-path/pci-*; do
      kind=\${link%/*}
      if [ $link -ef $disk ]; then echo "disk $name: \${kind##*/}=\${link##*/}"; fi
    done
    while read -r device place rest; do
      if [ $device = $disk ]; then echo "disk $name: mount=$place"; fi
    done </proc/mounts
  done
  sync`;

/** None of these changes what the guest reports, and each would slow down every boot. */
const masked_units = [
  ...['cloud-config.service', 'cloud-final.service', 'e2scrub_reap.service', 'timers.target', 'getty.target'],
];

export interface GuestFiles {
  readonly image: string;
  readonly key: string;
  readonly user_data: string;
  /** The image has no boot loader, so the host provides the kernel. */
  readonly hvparams: string;
}

export async function writeGuestFiles(dir: string): Promise<GuestFiles> {
  const packages = ['linux-image-cloud-amd64', 'cloud-init', 'openssh-server', 'ifupdown', 'udev', 'sudo'];
  const root = await debianRoot('bookworm', [...packages, 'e2fsprogs', 'cloud-guest-utils']);
  // The disk is copied many times, so the image leaves out what the guest does not need.
  const script = `mkdir root
    tar -C "$0" -c --exclude ./boot --exclude './usr/share/doc' --exclude './usr/share/man' \\
      --exclude ./usr/share/locale --exclude ./usr/share/i18n --exclude ./usr/share/perl . | tar -C root -x
    for unit in ${masked_units.join(' ')}; do ln -s /dev/null root/etc/systemd/system/$unit; done
    mke2fs -q -t ext4 -L root -d root image 448m
    rm -r root
    ssh-keygen -q -t ed25519 -N '' -f key
    printf '#cloud-config\\nssh_genkeytypes: [ed25519]\\ndisable_root: false\\nusers: []\\n' >user-data`;
  execFileSync('sh', ['-ec', script, root], { cwd: dir, timeout: slow_ms });
  return {
    image: join(dir, 'image'),
    key: join(dir, 'key'),
    user_data: join(dir, 'user-data'),
    hvparams: `kernel_path=${root}/vmlinuz,initrd_path=${root}/initrd.img,root_path=/dev/vda,kernel_args=rw`,
  };
}

export class ReportingGuest {
  readonly #lab: Lab;
  readonly #name: string;
  readonly #key: string;

  constructor(lab: Lab, name: string, { key }: GuestFiles) {
    this.#lab = lab;
    this.#name = name;
    this.#key = key;
  }

  /** Waits until the guest accepts a login, and then runs a shell script in it. */
  async run(script: string): Promise<string> {
    const row = await rowOf(this.#lab, 'n1', 'instance', this.#name);
    const address = (row['nic.ips'] as (string | null)[]).find((ip) => ip?.startsWith(lan_prefix));
    const options = ['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'BatchMode=yes'];
    const ssh = ['ssh', '-F', 'none', '-i', this.#key, ...options.map((option) => `-o${option}`)];
    const logIn = (command: string) => onClient(this.#lab, [...ssh, `root@${address}`, command], 180_000);
    const isUp = () => logIn('echo up').catch(() => null);
    await waitUntil(isUp, `a login to ${this.#name}`, slow_ms, 2_000).catch((error) => {
      const log = consoleLog(this.#lab, String(row['pnode']), this.#name).slice(-8_000);
      throw new Error(`${error.message}\n${log}`, { cause: error });
    });
    return logIn(script);
  }

  /** Also writes the guest's data to its disks, so that it may be powered off afterwards. */
  async report(): Promise<Report> {
    const lines = (await this.run(report_script)).trim().split('\n');
    return Object.fromEntries(lines.map((line) => line.split(/=(.*)/, 2)));
  }

  /** Waits for an empty disk of this size, gives it a file system, and mounts it by its ID at every boot. */
  async useNewDisk(name: string, size_mib: number): Promise<void> {
    await this.run(`set -e
      while [ -z "$found" ]; do
        for link in /dev/disk/by-id/virtio-*; do
          if [ $(blockdev --getsize64 $link) = ${size_mib << 20} ] && ! blkid -p $link; then found=$link; fi
        done
      done
      mke2fs -q -t ext4 -L ${name} $found
      mkdir /${name}
      echo "$found /${name} ext4 nofail" >>/etc/fstab`);
  }

  /** Waits until the guest has noticed all NICs that it was given. */
  async awaitNics(count: number): Promise<void> {
    await this.run(`until set -- /sys/class/net/e*; [ $# = ${count} ]; do sleep 1; done`);
  }
}
