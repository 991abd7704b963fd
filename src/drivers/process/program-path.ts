/**
 * Finds external programs, and knows which Debian package provides each. A missing program is reported with
 * the package to install. This module never runs a program.
 */
import { constants } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { DriverError } from '../types.ts';

/**
 * The search path for external programs. It is Ganeti's path, with the directories in /usr/local in front.
 */
export const default_path = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

const debian_packages: Readonly<Record<string, string>> = {
  arping: 'iputils-arping',
  blkdiscard: 'util-linux',
  bridge: 'iproute2',
  busybox: 'busybox-static',
  bzip2: 'bzip2',
  conntrack: 'conntrack',
  cpio: 'cpio',
  debootstrap: 'debootstrap',
  dnsmasq: 'dnsmasq-base',
  drbdmeta: 'drbd-utils',
  drbdsetup: 'drbd-utils',
  genisoimage: 'genisoimage',
  gzip: 'gzip',
  ip: 'iproute2',
  ipmitool: 'ipmitool',
  kvm: 'qemu-system-x86',
  lvm: 'lvm2',
  mcopy: 'mtools',
  mformat: 'mtools',
  modprobe: 'kmod',
  ndptool: 'libndp-tools',
  nft: 'nftables',
  nsenter: 'util-linux',
  'ovs-vsctl': 'openvswitch-switch',
  'qemu-img': 'qemu-utils',
  'qemu-nbd': 'qemu-utils',
  'qemu-system-x86_64': 'qemu-system-x86',
  setpriv: 'util-linux',
  ss: 'iproute2',
  syslinux: 'syslinux',
  tar: 'tar',
  taskset: 'util-linux',
  unzip: 'unzip',
  tc: 'iproute2',
  tcpdump: 'tcpdump',
  unshare: 'util-linux',
  'virt-fw-vars': 'python3-virt-firmware',
  xz: 'xz-utils',
  zstd: 'zstd',
  'xenstore-read': 'xenstore-utils',
  'xenstore-write': 'xenstore-utils',
  xl: 'xen-system-amd64',
};

/** Where Debian 12 has the packages above that it lacks under their name. */
const on_debian_12: Readonly<Record<string, string>> = {
  'python3-virt-firmware': 'it is in bookworm-backports',
};

/** Returns the Debian package that provides a program, or undefined if none is known. */
export function debianPackageOf(program: string): string | undefined {
  return debian_packages[basename(program)];
}

/** The error for a program that is not there: names the program and its package. */
export function missingProgram(program: string): DriverError {
  const package_name = debianPackageOf(program);
  const elsewhere = on_debian_12[package_name ?? ''];
  const note = elsewhere === undefined ? '' : ` (on Debian 12, ${elsewhere})`;
  const hint =
    package_name === undefined
      ? `install "${basename(program)}", or correct its path`
      : `install the Debian package ${package_name}: apt-get install ${package_name}${note}`;
  return new DriverError('missing-program', `program "${program}" was not found`, hint);
}

async function isExecutableFile(path: string): Promise<boolean> {
  try {
    await access(path, constants.X_OK);
    return (await stat(path)).isFile();
  } catch {
    // The file is missing or not executable. In either case it cannot be run.
    return false;
  }
}

/** The absolute path of `program` (looked up on `path` unless it has a slash); null when there is none. */
export async function findProgram(
  program: string,
  path: string = process.env.PATH ?? default_path,
): Promise<string | null> {
  if (program.includes('/')) return (await isExecutableFile(program)) ? program : null;
  for (const directory of [...path.split(':'), ...default_path.split(':')]) {
    const candidate = join(directory, program);
    if (directory !== '' && (await isExecutableFile(candidate))) return candidate;
  }
  return null;
}

/** Like {@link findProgram}, but rejects with `missing-program` naming the package. */
export async function requireProgram(program: string, path?: string): Promise<string> {
  const found = path === undefined ? await findProgram(program) : await findProgram(program, path);
  if (found === null) throw missingProgram(program);
  return found;
}
