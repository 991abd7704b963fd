/** Containers with systemd as the hosts of a cluster: they keep their disks across boots, and share a switch of their own. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bootContainer, type Container, until } from './systemd-container.ts';

export interface Switch {
  /** Of the process whose network namespace has the bridge `switch`. */
  readonly pid: number;
  close(): void;
}

export async function startSwitch(): Promise<Switch> {
  // It ends when its input does, so it cannot outlive the test.
  const script = 'ip link add switch up type bridge; echo ready; exec cat';
  const holder = spawn('unshare', ['--net', 'sh', '-ec', script], { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(holder.stdout, 'data', { signal: AbortSignal.timeout(30_000) });
  return { pid: holder.pid!, close: () => holder.stdin.end() };
}

export interface HostOptions {
  readonly name: string;
  readonly root: string;
  readonly share: string;
  readonly switch: Switch;
}

export class SystemdHost {
  readonly name: string;
  /** It gets this address at its next boot. */
  address: string;
  readonly #options: HostOptions;
  readonly #disk = mkdtempSync(join(tmpdir(), 'skein-container-'));
  #container: Container | null = null;
  #boots = 0;

  constructor(address: string, options: HostOptions) {
    this.name = options.name;
    this.address = address;
    this.#options = options;
  }

  /** Null while it is off. */
  get container(): Container | null {
    return this.#container?.isRunning() ? this.#container : null;
  }

  /** The kernel removes the port of an earlier boot only after a while. */
  get #port(): string {
    return `${this.name}-${this.#boots}`;
  }

  async sh(command: string): Promise<string> {
    if (this.container === null) throw new Error(`${this.name} is off`);
    return await this.container.sh(command);
  }

  async boot(): Promise<void> {
    const { name, root, share, switch: lan } = this.#options;
    this.#boots += 1;
    const network = `ip link add eth0 type veth peer name ${this.#port} netns ${lan.pid}
      nsenter --target ${lan.pid} --net ip link set ${this.#port} master switch up
      ip link add br0 up type bridge
      ip link set eth0 master br0 up
      ip address add ${this.address}/24 dev br0`;
    this.#container = await bootContainer(root, share, { name, disk: this.#disk, network });
  }

  /** Waits until it has powered off by itself. */
  async poweredOff(timeout_ms: number): Promise<void> {
    await until(`${this.name} to power off`, async () => this.container === null, timeout_ms);
    await this.#container?.stop();
  }

  /** Unlike a real power cut, it loses nothing from the page cache. */
  async cutPower(): Promise<void> {
    // The other hosts must not see its connections being closed.
    const unplug = [
      '--target',
      String(this.#options.switch.pid),
      '--net',
      'ip',
      'link',
      'set',
      this.#port,
      'down',
    ];
    execFileSync('nsenter', unplug, { timeout: 30_000 });
    await this.#container?.stop();
  }

  async remove(): Promise<void> {
    await this.#container?.stop();
    rmSync(this.#disk, { recursive: true, force: true });
  }
}
