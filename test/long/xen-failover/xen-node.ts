/**
 * An emulated Xen host on a lab's switch that runs the real `skeind` with Xen's watchdog. Its data directory
 * and the lab's shared storage are directories of this machine, which it mounts by 9p without a cache.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { switchNamespace } from '../../../cli/lab/network.ts';
import { type Domain, parseDomains } from '../../../src/drivers/hypervisor/xen/xl.ts';
import { installed } from '../../cluster/installation.ts';
import type { Lab } from '../../cluster/support.ts';
import { bootXenHost, type Uplink, type XenHost } from '../../hosts/support/xen-host.ts';
import { run } from '../../hosts/support/xen-image.ts';

const watchdog_s = 10;

export class XenNode {
  readonly name: string;
  readonly #dir: string;
  readonly #n: 1 | 2;
  readonly #namespace: string;
  readonly #uplink: Uplink;
  #host: XenHost | undefined;

  /**
   * @param dir The host sees this directory under the same path.
   * @param slowly The result of `buildSlowClock`.
   */
  constructor(lab: Lab, dir: string, n: 1 | 2, slowly: readonly string[]) {
    this.name = `x${n}`;
    this.#dir = dir;
    this.#n = n;
    this.#namespace = switchNamespace(lab.record);
    const prefix = ['ip', 'netns', 'exec', this.#namespace, ...slowly];
    this.#uplink = { prefix, tap: this.name, address: `10.77.0.1${n}` };
    this.#ip(`tuntap add ${this.name} mode tap`);
    this.setLink(true);
    // 9p cannot allocate space, so the agent would take a minute to write its reserve for a full disk.
    const reserve = join(dir, this.name, 'reserve');
    mkdirSync(reserve, { recursive: true, mode: 0o700 });
    run(['fallocate', '--length', '128M', 'space'], reserve);
  }

  get host(): XenHost {
    return this.#host ?? assert.fail(`${this.name} has not booted`);
  }

  /** Resolves when the agent listens. */
  async powerOn(): Promise<void> {
    this.#host = await bootXenHost(this.#dir, this.#n, this.#uplink);
    const options = `--data /share/${this.name} --listen ${this.host.address}:1820 --rapi-listen none`;
    await this.host.sh(`hostname ${this.name}
mount --bind /share ${this.#dir}
# Page faults are very slow here, so the C library keeps the memory that it has.
export MALLOC_MMAP_THRESHOLD_=33554432 MALLOC_TRIM_THRESHOLD_=268435456
SKEIN_WATCHDOG_S=${watchdog_s} setsid ${installed('skeind')} ${options} >>/share/${this.name}.log 2>&1 &
echo $! >/run/keeper.pid
until [ -S /run/skein/api.sock ]; do kill -0 $!; sleep 1; done`);
  }

  async powerOff(): Promise<void> {
    await this.#host?.powerOff();
  }

  /** Plugs or unplugs its cable. It reaches the shared storage either way. */
  setLink(up: boolean): void {
    this.#ip(`link set ${this.name} up ${up ? 'master sw0' : 'nomaster'}`);
  }

  /** The domains that Xen lists, without dom0. */
  async domains(): Promise<readonly Domain[]> {
    return parseDomains(await this.host.sh('xl list -v')).filter(({ id }) => id > 0);
  }

  /** What Xen and dom0's kernel have printed in this boot. */
  consoleLog(): string {
    return this.#read(`console${this.#n}`);
  }

  /** What its keepers and agents have logged. */
  log(): string {
    return this.#read(`${this.name}.log`);
  }

  #read(name: string): string {
    const path = join(this.#dir, name);
    return existsSync(path) ? readFileSync(path, 'utf8') : '';
  }

  #ip(line: string): void {
    run(['ip', '-n', this.#namespace, ...line.split(' ')]);
  }
}
