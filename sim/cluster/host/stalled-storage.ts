/**
 * Simulates hosts whose storage for mirrored disks hangs or is full, and checks that a killed guest which
 * cannot exit does no harm (docs/internals/mirror.md, "Hung storage"). A hang is of the worst kind: it stops
 * QEMU in the middle of a request to the disk gate, the process that replicates the guest's writes.
 */

import type { StateView } from '../../../src/config/api.ts';
import { isolate, storageHang } from '../../../src/drivers/hypervisor/storage-hangs.ts';
import type { GuestInfo } from '../../../src/drivers/hypervisor/types.ts';
import type { ProcessKeeper } from '../../../src/drivers/process/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import { because } from '../../../src/errors/error-info.ts';
import type { World } from '../world.ts';
import type { Kernel, SimGuest } from './kernel.ts';

/** With `refuses`, writes fail with "no space" although the storage reports free space. */
export const storage_faults = ['hangs', 'full', 'refuses'] as const;
export type StorageFault = (typeof storage_faults)[number];

/** Deleting the interfaces of a guest takes this long on a busy host. */
const disconnect_ms = 3_000;

interface HungWrite {
  readonly kernel: Kernel;
  readonly since_ms: number;
  /** Completes the exit of the guest's process, if it was killed during the write. */
  exit?: () => void;
  is_disconnected?: true;
  is_isolated?: true;
  isolate_at_ms?: number;
}

export class StalledStorage {
  readonly #world: World;
  readonly #faults = new Map<string, StorageFault>();
  readonly #hung = new Map<SimGuest, HungWrite>();
  readonly #without_space = new WeakSet<SimGuest>();

  constructor(world: World) {
    this.#world = world;
  }

  faultOn(host: string): StorageFault | undefined {
    return this.#faults.get(host);
  }

  set(host: string, fault: StorageFault | null): void {
    if (fault === null) this.#faults.delete(host);
    else this.#faults.set(host, fault);
    if (fault !== 'hangs') this.release(host, ({ guest }) => !guest.disks[0]?.path.startsWith('rbd:'));
  }

  /** Lets the guest wait in the kernel until {@link release}. */
  hang(kernel: Kernel, guest: SimGuest): void {
    if (!this.hangs(guest)) this.#hung.set(guest, { kernel, since_ms: this.#world.time.now_ms });
  }

  release(host: string, concerns: (guest: SimGuest) => boolean): void {
    for (const [guest, { kernel, exit }] of this.#hung) {
      if (kernel.host !== host || !concerns(guest)) continue;
      this.#hung.delete(guest);
      exit?.();
    }
  }

  healAll(): void {
    for (const host of this.#faults.keys()) this.set(host, null);
  }

  /** Whether the guest's next write to its primary replica has to wait. */
  blocks(kernel: Kernel, guest: SimGuest): boolean {
    const fault = this.faultOn(kernel.host);
    if (fault === undefined) this.#without_space.delete(guest);
    else if (fault !== 'hangs') this.#without_space.add(guest);
    else this.hang(kernel, guest);
    return fault !== undefined;
  }

  hangs(guest: SimGuest): boolean {
    return this.#hung.has(guest);
  }

  /** Postpones `exit` while the guest has a hung write. Returns false if the process can exit now. */
  delaysExit(guest: SimGuest, exit: () => void): boolean {
    const write = this.#hung.get(guest);
    if (write !== undefined) write.exit ??= exit;
    return write !== undefined;
  }

  /** How long the gate has waited for the rest of a request. */
  gateWaitMs(kernel: Kernel, disk: string): number {
    const write = this.#writesTo(disk).find(([, one]) => one.kernel === kernel)?.[1];
    return write === undefined ? 0 : this.#world.time.now_ms - write.since_ms;
  }

  #writesTo(disk: string): readonly (readonly [SimGuest, HungWrite])[] {
    return [...this.#hung].filter(
      ([{ gone, guest }]) => !gone && guest.disks.some(({ uuid }) => uuid === disk),
    );
  }

  /**
   * Reports whether a guest is blocked on its storage, and isolates a killed guest that cannot exit, like
   * HangWatch.observe.
   */
  observe(guest: SimGuest, keeper: ProcessKeeper, sleep: (ms: number) => Promise<void>): Partial<GuestInfo> {
    const write = this.#hung.get(guest);
    if (write === undefined) return this.#without_space.has(guest) ? { full_disks: [0] } : {};
    const { now_ms } = this.#world.time;
    const storage_hang = storageHang(now_ms - write.since_ms);
    // As in `mayStayBehind`, a guest with devices is never left behind.
    if (!guest.stuck || guest.guest.devices)
      return { is_blocked: true, ...(storage_hang && { storage_hang }) };
    if (!(write.is_isolated && guest.held) && now_ms >= (write.isolate_at_ms ?? 0)) {
      write.isolate_at_ms = now_ms + 2 * disconnect_ms;
      void isolate({
        disconnect: () =>
          sleep(disconnect_ms).then(() => void Object.assign(write, { is_disconnected: true })),
        hold: async () => (guest.gone ? undefined : await keeper.hold?.(guest.spec.name, true)),
      }).then(
        () => Object.assign(write, { is_isolated: true }),
        () => undefined,
      );
    }
    return { state: 'killed', is_blocked: true, ...(write.is_isolated && { is_isolated: true }) };
  }

  /** Behaves like HangWatch.kill when that times out. Does nothing to a guest that can exit. */
  kill(guest: SimGuest | undefined): void {
    const write = guest && this.#hung.get(guest);
    if (guest === undefined || write === undefined || guest.guest.devices) return;
    write.kernel.signal(guest);
    this.#world.marks.hit('hung guest killed');
    throw new DriverError(
      'timeout',
      `${guest.guest.name} still exists after SIGKILL`,
      '',
      because('killed-but-blocked'),
    );
  }

  /**
   * Checks oracle O1 (an instance runs on one host at a time). If this state moves an instance to another
   * node because its hung guest counts as stopped, that guest must be unable to run, to reach the network and
   * to reach its secondary.
   */
  applied(state: StateView): void {
    for (const [{ guest, gone, stuck }, { kernel, is_disconnected }] of this.#hung) {
      const change = state
        .get('instances', guest.uuid)
        ?.owner_log.find(({ from }) => from?.epoch === guest.epoch);
      if (gone || change?.evidence.kind !== 'stopped') continue;
      // Shutting down an instance on a lost node only raises its ownership epoch (a counter) without moving
      // it, and does not claim that the process has ended.
      if (change.node === change.from?.node) continue;
      const relays = guest.disks.some(({ uuid }) => kernel.gate.primaries.get(uuid)?.mode === 'relay');
      const can = !stuck
        ? 'run'
        : !is_disconnected
          ? 'reach the network'
          : relays
            ? 'reach its secondary'
            : null;
      if (can !== null)
        this.#world.fail(`O1: ${guest.name} counts as stopped on ${kernel.host}, but can still ${can}`);
      this.#world.marks.hit('stuck guest left behind');
    }
  }
}
