/** Debian's libvirtd behind an SSH server. It has its own /etc, /run, /var/lib, processes and network. */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before } from 'node:test';
import { promisify } from 'node:util';
import { patience_ms } from '../../cluster/support.ts';
import { type SshServer, startSshServer } from './ssh-server.ts';

export const why_no_libvirt: string | false =
  (process.getuid?.() !== 0 ||
    !['/usr/sbin/libvirtd', '/usr/sbin/sshd', '/usr/bin/virsh'].every(existsSync)) &&
  'needs root, libvirt-daemon, libvirt-clients and openssh-server';

export const images = '/var/lib/libvirt/images';

export interface LibvirtHost {
  /** A scratch directory that has the same path on both sides. */
  readonly dir: string;
  readonly server: SshServer;
  /** Runs a script on the host, in the directory of its images. */
  sh(script: string): Promise<string>;
  /** Gives a document to a command of virsh. */
  define(xml: string, command?: string): Promise<string>;
}

/** The user comes with the package libvirt-daemon-system, which is left out because it starts services. */
const setup = (dir: string): string => `
mkdir /run/etc /run/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work etc /etc
mount --bind ${dir}/lib /var/lib
for each in /etc/libvirt /var/log /var/cache /sys/fs/cgroup; do mount -t tmpfs none $each; done
mkdir -p ${images} /var/log/libvirt
echo libvirt-qemu:x:64055:64055::/:/bin/false >>/etc/passwd
echo libvirt-qemu:x:64055: >>/etc/group
printf '%s = "none"\\n' auth_unix_ro auth_unix_rw >/etc/libvirt/libvirtd.conf
printf '%s = "root"\\n' user group swtpm_user swtpm_group >/etc/libvirt/qemu.conf
cat >>/etc/libvirt/qemu.conf <<END
security_driver = "none"
stdio_handler = "file"
remember_owner = 0
cgroup_controllers = []
namespaces = []
END
unshare --net sh -ec 'ip link add lan up type bridge; libvirtd --daemon'`;

/** Starts a host for all tests of a suite. The returned function gives it once the tests run. */
export function suiteLibvirt(): () => LibvirtHost {
  let dir: string;
  let server: SshServer | undefined;
  before(async () => {
    dir = realpathSync(mkdtempSync(join(tmpdir(), 'skein-libvirt-')));
    mkdirSync(join(dir, 'lib'));
    server = await startSshServer(dir, { name: 'kvm1', setup: setup(dir) });
  });
  after(async () => {
    await server?.[Symbol.asyncDispose]();
    rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
  });
  async function sh(script: string): Promise<string> {
    const argv = [server!.destination, `set -e; cd ${images}; ${script}`];
    return (
      await promisify(execFile)('ssh', argv, { env: server!.env, timeout: 2 * patience_ms })
    ).stdout.trim();
  }
  function define(xml: string, command = 'define'): Promise<string> {
    const path = join(mkdtempSync(join(dir, 'xml-')), 'new.xml');
    writeFileSync(path, xml);
    return sh(`virsh ${command} ${path}`);
  }
  return () => ({ dir, server: server!, sh, define });
}
