/** Installs Debian's Ganeti on one or two test hosts, and creates a cluster with LVM and DRBD there. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { ok, type UmlHost } from '../../hosts/support/uml-hosts.ts';

export function packGaneti(archive: string): void {
  execFileSync('unshare', ['--mount', 'bash', join(import.meta.dirname, 'pack.sh'), archive], {
    timeout: 300_000,
    stdio: 'pipe',
  });
}

/**
 * Limits the address space. Without a limit, Ganeti's Haskell programs try forever to reserve more than
 * User-Mode Linux has.
 */
const limit = 'ulimit -v 16000000';

/** Runs a script with Ganeti's commands. */
export const ganeti = (host: UmlHost, script: string): Promise<string> => ok(host.sh(`${limit}; ${script}`));

/** Both hosts get the same SSH host key from the archive, and use it as root's key too. */
const install = (archive: string): string => `
tar -C / -xf ${archive} --keep-directory-symlink --exclude=./run --exclude=./tmp
printf '127.0.0.1 localhost\\n10.99.0.1 h1\\n10.99.0.2 h2\\n10.99.0.100 old\\n' >/etc/hosts
ln -sf /bin/true /usr/bin/arping
modprobe drbd usermode_helper=/bin/true
# Ganeti wants a volume group of 20 GiB. The second physical volume only makes up that size.
modprobe loop
truncate -s 21G /srv/skein/filler
filler=$(losetup --find --show /srv/skein/filler)
vgcreate --physicalextentsize 16M xenvg /dev/ubdb $filler
pvchange --allocatable n $filler
mkdir -p /run/sshd /run/lock /root/.ssh /dev/pts
mount -t tmpfs tmpfs /root/.ssh -o mode=700
cp /etc/ssh/ssh_host_rsa_key /root/.ssh/id_rsa
cp /etc/ssh/ssh_host_rsa_key.pub /root/.ssh/id_rsa.pub
cp /etc/ssh/ssh_host_rsa_key.pub /root/.ssh/authorized_keys
${limit}
/usr/sbin/sshd -o UsePAM=no -o StrictModes=no >/dev/null 2>&1
`;

const init = [
  'gnt-cluster init --no-ssh-init --no-etc-hosts --enabled-hypervisors=kvm --enabled-disk-templates=drbd,plain',
  '-H kvm:kernel_path=,kvm_path=/usr/bin/qemu-system-x86_64,kvm_flag=disabled,disk_cache=writethrough',
  '--vg-name=xenvg --master-netdev=br0 --nic-parameters=link=br0 old',
].join(' ');

/** The first host becomes the master. */
export async function startGaneti(hosts: readonly UmlHost[], archive: string): Promise<void> {
  await Promise.all(hosts.map((host) => ok(host.sh(install(archive)))));
  await ganeti(hosts[0]!, init);
  for (const { name } of hosts.slice(1)) await ganeti(hosts[0]!, `gnt-node add --no-ssh-key-check ${name}`);
}

/**
 * Creates a plain and a DRBD instance. Each disk of 68 MiB gets a volume of 80 MiB. The guests have no
 * operating system, so they write nothing.
 */
export async function addGuests([master]: readonly UmlHost[]): Promise<void> {
  const settings =
    '-s 68 -o noop --no-install --no-name-check --no-ip-check --no-nics -B memory=64 --ignore-ipolicy';
  await ganeti(master!, `gnt-instance add -t plain -n h1 ${settings} --no-start local`);
  await ganeti(master!, `gnt-instance add -t drbd -n h2:h1 ${settings} --no-start replicated`);
}
