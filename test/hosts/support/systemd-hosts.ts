/**
 * Containers with systemd as the hosts of a cluster: they keep their disks across boots, and share a switch
 * of their own.
 */
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LoopDisk } from './loop-disk.ts';
import { bootContainer, type Container, until } from './systemd-container.ts';

export interface Switch {
  /** The PID of the process whose network namespace has the bridge `switch`. */
  readonly pid: number;
  close(): void;
}

/**
 * Derives a fixed MAC address from a name. A bridge without its own address takes that of a port, and changes
 * it as ports come and go.
 */
const macOf = (name: string): string =>
  ['02', ...createHash('sha256').update(name).digest('hex').slice(0, 10).match(/../g)!].join(':');

export async function startSwitch(): Promise<Switch> {
  // The process ends when its input closes, so it cannot outlive the test.
  const script = `ip link add switch address ${macOf('switch')} up type bridge; echo ready; exec cat`;
  const holder = spawn('unshare', ['--net', 'sh', '-ec', script], { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(holder.stdout, 'data', { signal: AbortSignal.timeout(30_000) });
  return { pid: holder.pid!, close: () => holder.stdin.end() };
}

export interface HostOptions {
  readonly name: string;
  readonly root: string;
  readonly share: string;
  readonly switch: Switch;
  /**
   * Gives the system, /srv and /srv/spare a file system of this size each, so that they can fill up, hang and
   * lose their page cache.
   */
  readonly disk_gib?: number;
}

const disk_names = ['system', 'srv', 'spare'] as const;

export class SystemdHost {
  readonly name: string;
  /** The address that the host gets at its next boot. */
  address: string;
  readonly #options: HostOptions;
  readonly #disk = mkdtempSync(join(tmpdir(), 'skein-container-'));
  readonly #loop_disks: readonly LoopDisk[];
  #container: Container | null = null;
  #boots = 0;
  readonly #frozen = new Set<string>();

  constructor(address: string, options: HostOptions) {
    this.name = options.name;
    this.address = address;
    this.#options = options;
    const { disk_gib } = options;
    // The system's disk fails first in a power cut, so that the host cannot record the others' failure.
    this.#loop_disks =
      disk_gib === undefined ? [] : disk_names.map((name) => new LoopDisk(this.#disk, name, disk_gib));
  }

  /** The running container, or null while the host is off. */
  get container(): Container | null {
    return this.#container?.isRunning() ? this.#container : null;
  }

  /**
   * The name of the host's switch port. It differs for each boot, because the kernel removes the previous
   * port only after a while.
   */
  get #port(): string {
    return `${this.name}-${this.#boots}`;
  }

  get #running(): Container {
    const { container } = this;
    if (container === null) throw new Error(`${this.name} is off`);
    return container;
  }

  async run(argv: readonly string[], timeout_ms?: number): Promise<string> {
    return await this.#running.run(argv, timeout_ms);
  }

  async sh(command: string): Promise<string> {
    return await this.#running.sh(command);
  }

  async boot(): Promise<void> {
    const { name, root, share, switch: lan } = this.#options;
    this.#boots += 1;
    const network = `ip link add eth0 type veth peer name ${this.#port} netns ${lan.pid}
      nsenter --target ${lan.pid} --net ip link set ${this.#port} master switch up
      ip link add br0 address ${macOf(name)} up type bridge
      ip link set eth0 master br0 up
      ip address add ${this.address}/24 dev br0`;
    const disks = this.#loop_disks;
    for (const disk of disks) await disk.released();
    const mounts = [...disks.map((disk) => disk.mount), 'mkdir -p srv/spare', 'mount --bind spare srv/spare'];
    const own = disks.length > 0 && { mounts: mounts.join('\n'), srv: 'srv' };
    this.#container = await bootContainer(root, share, { name, disk: this.#disk, network, ...own });
  }

  /** Waits until it has powered off by itself. */
  async poweredOff(timeout_ms: number): Promise<void> {
    await until(`${this.name} to power off`, async () => this.container === null, timeout_ms);
    await this.#container?.stop();
  }

  /** Plugs the host's cable into the switch, or pulls it out. */
  setLink(state: 'up' | 'down'): void {
    const on_switch = ['--target', String(this.#options.switch.pid), '--net'];
    execFileSync('nsenter', [...on_switch, 'ip', 'link', 'set', this.#port, state], { timeout: 30_000 });
  }

  /** Cuts the power. Only a host with `disk_gib` also loses its page cache, as in a real power cut. */
  async cutPower(): Promise<void> {
    // Unplug the host first, so that the other hosts do not see its connections being closed.
    this.setLink('down');
    for (const disk of this.#loop_disks) disk.cutPower(this.#running);
    await this.#container?.stop();
  }

  /** Its storage in /srv returns EIO to everything until the next boot. It needs `disk_gib`. */
  failStorage(): void {
    this.#loop_disks[1]!.cutPower(this.#running);
  }

  /** Makes writes to /srv or /srv/spare hang, or lets them continue. It needs `disk_gib`. */
  setStorageFrozen(frozen: boolean, disk: 'srv' | 'spare' = 'srv'): void {
    if (frozen === this.#frozen.has(disk)) return;
    this.#loop_disks[disk_names.indexOf(disk)]!.setFrozen(this.#running, frozen);
    if (frozen) this.#frozen.add(disk);
    else this.#frozen.delete(disk);
  }

  async remove(): Promise<void> {
    // The processes that wait for a frozen file system cannot be killed.
    this.setStorageFrozen(false);
    this.setStorageFrozen(false, 'spare');
    await this.#container?.stop();
    for (const disk of this.#loop_disks) await disk.released();
    rmSync(this.#disk, { recursive: true, force: true });
  }
}
