/** The DRBD devices of all simulated hosts, and the guests that write numbered records to them. */
import type { GuestSpec } from '../../../../src/drivers/hypervisor/types.ts';
import { DriverError } from '../../../../src/drivers/types.ts';
import type { Knobs } from '../../../kit/knobs.ts';
import type { World } from '../../world.ts';
import type { Kernel, SimGuest } from '../kernel.ts';
import { Device, type DeviceObserver, type Surroundings } from './device.ts';
import type { Volume } from './volume.ts';

export const device_prefix = '/dev/drbd';

export interface DrbdObserver extends DeviceObserver {
  /** Called when the disk gets new content: zeros, or a copy of another disk. */
  filled(disk: string): void;
  /** Called before each write of a guest, to show that the guest runs on this device's data. */
  reads(device: Device): void;
  acknowledged(device: Device, record: number): void;
}

/** What a device is configured with, from its disk's `logical_id`. */
export interface Addresses {
  readonly minor: number;
  readonly port: number;
  readonly secret: string;
}

/**
 * The DRBD state of a host during one boot. Both maps are keyed by disk UUID. Only the volumes survive a
 * reboot.
 */
export interface DrbdHost {
  readonly kernel: Kernel;
  readonly ips: readonly string[];
  readonly volumes: Map<string, Volume>;
  readonly devices: Map<string, Device>;
  /** How the fence-peer handler reaches the agent; null while none has registered. */
  askAgent: ((disk: string) => Promise<boolean>) | null;
}

export type DrbdWorld = Pick<World, 'time' | 'fork' | 'reaches'> & {
  readonly habits: Pick<World['habits'], 'drbd_own_network'>;
  readonly mirrors: Pick<World['mirrors'], 'failing'>;
};

export const handler_timeout_ms = 20_000;

const drbdDisks = ({ disks }: GuestSpec): readonly string[] =>
  disks.filter(({ path }) => path.startsWith(device_prefix)).map(({ uuid }) => uuid);

export class DrbdNet implements Surroundings {
  readonly hosts = new Map<string, DrbdHost>();
  readonly addresses = new WeakMap<Device, Addresses>();
  readonly time: World['time'];
  readonly observer: DrbdObserver;
  readonly #world: DrbdWorld;
  /** The number of the last record written, by disk UUID. */
  readonly #last_record = new Map<string, number>();
  /** The writes that each guest waits for, and what happens when one of them ends. */
  readonly #waiting = new WeakMap<SimGuest, { writes: number; next: (() => void) | null }>();
  /** The time at which the congestion ends, by host name. */
  readonly #congested_until_ms = new Map<string, number>();
  #draws: Knobs | null = null;
  #last_id = 0;

  constructor(world: DrbdWorld, observer: DrbdObserver) {
    this.#world = world;
    this.time = world.time;
    this.observer = observer;
  }

  /**
   * The random generator. It is created at first use, so that it does not change the random numbers of runs
   * without DRBD.
   */
  get draws(): Knobs {
    this.#draws ??= this.#world.fork();
    return this.#draws;
  }

  readonly reaches = (from: string, to: string): boolean =>
    this.#world.habits.drbd_own_network === true || this.#world.reaches(from, to);
  readonly newId = (): number => ++this.#last_id;

  diskFails(host: string): boolean {
    return this.#world.mirrors.failing.has(host);
  }

  /**
   * Delays the host's writes in the network for `duration_ms`. DRBD's pings use a separate socket, so the
   * connections stay up.
   */
  congest(host: string, duration_ms: number): void {
    this.#congested_until_ms.set(host, this.time.now_ms + duration_ms);
  }

  congestionMs(host: string): number {
    return Math.max(0, (this.#congested_until_ms.get(host) ?? 0) - this.time.now_ms);
  }

  booted(kernel: Kernel, ips: readonly string[]): void {
    const volumes = this.hosts.get(kernel.host)?.volumes ?? new Map();
    this.hosts.set(kernel.host, { kernel, ips, volumes, devices: new Map(), askAgent: null });
  }

  addDevice({ kernel, devices }: DrbdHost, disk: string, volume: Volume): Device {
    const device = new Device(this, kernel, disk, volume);
    devices.set(disk, device);
    return device;
  }

  findPeer(device: Device): Device | undefined {
    const there = [...this.hosts.values()].find(({ ips }) => ips.includes(device.link?.peer_ip ?? ''));
    const peer = there?.devices.get(device.disk);
    if (peer === undefined || peer.link?.peer_ip !== device.link?.local_ip) return undefined;
    return this.addresses.get(device)?.port === this.addresses.get(peer)?.port ? peer : undefined;
  }

  haveSameSecret(a: Device, b: Device): boolean {
    return this.addresses.get(a)?.secret === this.addresses.get(b)?.secret;
  }

  async runHandler({ host, disk, kernel }: Device): Promise<boolean> {
    const { time, draws } = this;
    await time.sleep(draws.range(1, 60));
    const asked = kernel.on && this.hosts.get(host)?.askAgent?.(disk);
    const allowed = await Promise.race([asked, time.sleep(handler_timeout_ms)]);
    // On a busy host, the handler exits long after the agent has answered.
    await time.sleep(draws.chance(0.05) ? draws.range(100, 3_000) : draws.range(1, 20));
    await new Promise<void>((resolve) => kernel.whenOn(resolve));
    return allowed === true;
  }

  // ---- Guests

  /** @throws DriverError unless all of the guest's DRBD devices are primary. */
  checkOpen(host: string, guest: GuestSpec): void {
    for (const disk of drbdDisks(guest))
      if (this.hosts.get(host)?.devices.get(disk)?.role !== 'primary')
        throw new DriverError('failed', `${guest.name} cannot open ${disk}: the device is not primary`);
  }

  opened(kernel: Kernel, guest: SimGuest): void {
    for (const disk of drbdDisks(guest.guest)) {
      if (!this.#waiting.has(guest)) this.#waiting.set(guest, { writes: 0, next: null });
      this.#writeSoon(guest, this.hosts.get(kernel.host)!.devices.get(disk)!);
    }
  }

  isOpen({ kernel }: DrbdHost, disk: string): boolean {
    return [...kernel.guests.values()].some(({ guest }) => drbdDisks(guest).includes(disk));
  }

  /**
   * Returns whether the guest is waiting for a write. Such a guest can neither be paused nor exit until the
   * write ends.
   */
  stalls(guest: SimGuest): boolean {
    return (this.#waiting.get(guest)?.writes ?? 0) > 0;
  }

  afterWrite(guest: SimGuest, next: () => void): void {
    this.#waiting.get(guest)!.next ??= next;
  }

  #writeSoon(guest: SimGuest, device: Device): void {
    this.time.after(this.draws.range(20, 300), () => {
      if (guest.running) this.#write(guest, device);
      else if (!guest.gone) this.#writeSoon(guest, device);
    });
  }

  #write(guest: SimGuest, device: Device): void {
    const record = (this.#last_record.get(device.disk) ?? 0) + 1;
    this.#last_record.set(device.disk, record);
    const waiting = this.#waiting.get(guest)!;
    waiting.writes += 1;
    this.observer.reads(device);
    device.write(record, (ok) => {
      waiting.writes -= 1;
      const { next } = waiting;
      waiting.next = null;
      next?.();
      if (ok) this.#acknowledge(guest, device, record);
      else this.#writeSoon(guest, device);
    });
  }

  /**
   * Acknowledges a write to the guest. A frozen guest gets the acknowledgement only when it is thawed, and a
   * killed guest never does.
   */
  #acknowledge(guest: SimGuest, device: Device, record: number): void {
    if (guest.gone || guest.stuck) return;
    if (guest.frozen) {
      guest.waiting.push(() => this.#acknowledge(guest, device, record));
      return;
    }
    this.observer.acknowledged(device, record);
    this.#writeSoon(guest, device);
  }
}
