/** A lab of three native voters that run no guests, with two emulated Xen hosts that do not vote. */
import { globSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { installed } from '../../cluster/installation.ts';
import { type CleanUp, cliOk, type Lab, waitUntil, withLab } from '../../cluster/support.ts';
import { frugal_kernel } from '../../hosts/support/xen-host.ts';
import { writeGuestInitrd } from './records.ts';
import { buildSlowClock } from './slow-clock.ts';
import { XenNode } from './xen-node.ts';

export const guest = 'web';
const timing = 'renew_ms=2s,lease_ms=20s,guard_slack_ms=5s';
const timeout_ms = 600_000;

export class XenCluster {
  readonly lab: Lab;
  readonly nodes: readonly [XenNode, XenNode];
  readonly #dir: string;

  private constructor(lab: Lab, dir: string, slowly: readonly string[]) {
    this.lab = lab;
    this.#dir = dir;
    this.nodes = [new XenNode(lab, dir, 1, slowly), new XenNode(lab, dir, 2, slowly)];
  }

  /** Starts the voters. The Xen hosts are still off. */
  static async start(t: CleanUp): Promise<XenCluster> {
    const dir = mkdtempSync(join(tmpdir(), 'xen-'));
    let cluster: XenCluster | undefined;
    t.after(async () => {
      for (const node of cluster?.nodes ?? []) await node.powerOff();
      rmSync(dir, { recursive: true });
    });
    const slowly = buildSlowClock(dir);
    const lab = await withLab(t, { lease: 'default', daemon: [...slowly, installed('skeind')] });
    cluster = new XenCluster(lab, dir, slowly);
    writeGuestInitrd(lab, join(dir, 'guest.initrd'));
    mkdirSync(join(dir, 'shared'));
    for (const { name } of lab.nodes) await cluster.skein(`node modify --vm-capable no ${name}`);
    await cluster.skein(
      `cluster modify --enabled-hypervisors xen-pvm --ha ${timing} --shared-file-storage-dir ${dir}/shared`,
    );
    return cluster;
  }

  /** Runs a command on a native node, which is much faster than in dom0. */
  async skein(line: string, ...more: readonly string[]): Promise<string> {
    return (await cliOk(this.lab, 'n1', [...line.split(' '), ...more], { timeout_ms })).trim();
  }

  async until(holds: () => boolean | Promise<boolean>, what: string): Promise<void> {
    await waitUntil(holds, what, timeout_ms, 5_000);
  }

  async join(node: XenNode): Promise<void> {
    await node.powerOn();
    const { token } = JSON.parse(await this.skein('--json node add --master-capable no'));
    await node.host.sh(`${installed('skein')} join ${token}`);
    await this.acceptsGuests(node);
  }

  acceptsGuests({ name }: XenNode): Promise<void> {
    return this.until(async () => {
      const row = await this.skein(`node list --no-headers --units m -o health,mfree ${name}`);
      return /^member +[1-9]/.test(row);
    }, `${name} to be healthy and to have free memory`);
  }

  /** The guest is PVH, because Debian's Xen cannot migrate PV guests live. */
  async addGuest({ name }: XenNode): Promise<void> {
    const parameters = [
      'pvh_mode=true',
      // dom0 shares the only CPU with it.
      'cpu_weight=128',
      'blockdev_prefix=xvd',
      'kernel_path=/image/vmlinux',
      'initrd_path=/share/guest.initrd',
      `kernel_args=quiet mitigations=off cryptomgr.notests ${frugal_kernel}`,
    ];
    const settings = `-t sharedfile -s 16m -n ${name} -B memory=128m -o skein-busybox+default --no-install`;
    await this.skein(`instance add ${settings} -H`, `xen-pvm:${parameters.join(',')}`, guest);
    await this.skein(`instance start ${guest}`);
  }

  /** The files of the guest's disks on shared storage. */
  disks(): readonly string[] {
    return globSync(join(this.#dir, 'shared', guest, '*'));
  }
}
