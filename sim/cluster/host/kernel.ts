/**
 * What outlives agent and keeper on a simulated host as long as its power is on: guests as processes with a
 * monitor, and the master address. Guarantees: the watcher hears of every moment in which a guest's virtual
 * CPUs begin or cease to run, from here and from nowhere else.
 */
import type { GuestSpec } from '../../../src/drivers/hypervisor/types.ts';
import type { ProcessSpec } from '../../../src/drivers/process/types.ts';
import type { World } from '../world.ts';
import type { Sending } from './migration.ts';
import { SimGate } from './mirror.ts';
import type { SimProcess } from './sim-process.ts';

export interface SimGuest {
  readonly spec: ProcessSpec;
  readonly guest: GuestSpec;
  readonly pid: number;
  /** What its monitor says. `prelaunch`: its CPUs have never run. */
  monitor: 'prelaunch' | 'running' | 'stopped';
  /** By the keeper. */
  frozen: boolean;
  paused_proven: boolean;
  /** Thawed only on the agent's word. */
  held: boolean;
  /** Was sent SIGKILL. */
  dying: boolean;
  /** It would have ended, but waits in the kernel for a write. Its CPUs no longer run. */
  stuck?: true;
  /** Its power button was pressed, and it has shut down because of that. */
  asked?: true;
  powered_off?: true;
  gone: boolean;
  running: boolean;
  /** A copy that has not all of its state yet: it cannot run. */
  awaits: boolean;
  /** It came by migration, and was told so: the next agent may tell it again. */
  arrived?: true;
  /** It may run, and part of its memory is still where it came from. */
  lacks: boolean;
  /** Where a copy's state is taken in; null: nowhere. */
  door: number | null;
  sending: Sending | null;
  /** How often its virtual CPUs have begun to run. */
  begun: number;
  /**
   * What its memory is of: a guest elsewhere, and how often that had begun to run when it was sent from its
   * host.
   */
  memory: { readonly of: SimGuest; readonly begun: number; readonly host: string } | null;
  /** Commands that wait in the monitor of a guest that stands still. */
  readonly waiting: (() => void)[];
}

/** A script of an OS definition. It goes on while its agent stands still, and dies with it. */
export interface SimProgram {
  readonly agent: SimProcess;
  /** Its step's key in the configuration; null: it writes nothing that another host may get. */
  readonly step: string | null;
  /** By the keeper. */
  adopted: boolean;
  writes: boolean;
}

export class Kernel {
  readonly #programs = new Map<number, SimProgram>();
  readonly guests = new Map<string, SimGuest>();
  readonly #world: World;
  readonly host: string;
  #frozen = false;
  #holds_address = false;
  #next_pid = 100;
  /** Of mirrored disks; its keeper's. */
  gate = new SimGate();
  #on = true;
  #unkillable_until_ms = 0;
  #unfreezable_until_ms = 0;
  /** What is to happen when the host, which stands still, goes on. */
  #held: (() => void)[] = [];
  /** Told when a guest's process has ended. */
  onExit: (guest: SimGuest, signal: string | null, code: number | null) => void = () => undefined;
  /** The same of a program that ends while its agent lives. */
  onProgramExit: () => void = () => undefined;
  /** Told some milliseconds before the keeper is asked to start a guest that it is to guard. */
  onGuardedStart: () => void = () => undefined;

  constructor(world: World, host: string) {
    this.#world = world;
    this.host = host;
    world.watcher.leases.booted(host);
  }

  /** The host stands still. */
  get frozen(): boolean {
    return this.#frozen;
  }

  get on(): boolean {
    return this.#on;
  }

  /** Now, when the host goes on, or never. */
  whenOn(act: () => void): void {
    if (!this.#on) return;
    if (this.#frozen) this.#held.push(act);
    else act();
  }

  get holds_address(): boolean {
    return this.#holds_address;
  }

  setAddress(held: boolean): void {
    if (held === this.#holds_address) return;
    this.#holds_address = held;
    this.#world.watcher.address(this.host, held);
  }

  spawn(spec: ProcessSpec, guest: GuestSpec): SimGuest {
    this.#world.drbd.checkOpen(this.host, guest);
    const made: SimGuest = {
      spec,
      guest,
      pid: this.#next_pid++,
      monitor: 'prelaunch',
      frozen: false,
      paused_proven: false,
      held: false,
      dying: false,
      gone: false,
      running: false,
      awaits: false,
      lacks: false,
      door: null,
      sending: null,
      begun: 0,
      memory: null,
      waiting: [],
    };
    this.guests.set(spec.name, made);
    this.#world.drbd.opened(this, made);
    this.#world.ceph.opened(this, made);
    this.#world.watcher.leases.started(this.host, guest.uuid, guest.epoch);
    return made;
  }

  /** Those that live, by pid. */
  get programs(): Map<number, SimProgram> {
    for (const [pid, { agent }] of this.#programs) if (agent.ended) this.#programs.delete(pid);
    return this.#programs;
  }

  /** Answers its pid. */
  spawnProgram(program: SimProgram): number {
    this.#programs.set(this.#next_pid, program);
    return this.#next_pid++;
  }

  endProgram(pid: number): void {
    if (this.#programs.delete(pid)) this.onProgramExit();
  }

  /**
   * For so long no signal ends a guest, as when it waits for a device; at worst, as here, it runs on
   * meanwhile.
   */
  blockKills(duration_ms: number): void {
    this.#unkillable_until_ms = this.#world.time.now_ms + duration_ms;
  }

  /**
   * For so long a guest that is to be held cannot be proven to be frozen. At worst, as here, it keeps
   * running.
   */
  blockFreezes(duration_ms: number): void {
    this.#unfreezable_until_ms = this.#world.time.now_ms + duration_ms;
  }

  get blocks_freezes(): boolean {
    return this.#world.time.now_ms < this.#unfreezable_until_ms;
  }

  /** A command arrives at a guest's monitor: it acts now, or when the guest is thawed. */
  command(guest: SimGuest, act: () => void): void {
    if (guest.gone || guest.stuck || this.#world.mirrors.stalled.hangs(guest)) return;
    if (guest.frozen || this.#frozen) guest.waiting.push(() => this.command(guest, act));
    else {
      act();
      this.settle(guest);
    }
  }

  setFrozen(guest: SimGuest, frozen: boolean): void {
    guest.frozen = frozen;
    if (!frozen) this.#world.watcher.thawed(guest.guest.uuid, guest.guest.epoch);
    this.settle(guest);
    if (!frozen) for (const act of guest.waiting.splice(0)) act();
  }

  /** SIGKILL; it is gone a moment later. */
  kill(guest: SimGuest, delay_ms: number): void {
    if (guest.dying || guest.gone) return;
    guest.dying = true;
    this.signal(guest, delay_ms);
  }

  /** SIGKILL, without the keeper's knowledge. */
  signal(guest: SimGuest, delay_ms = 1): void {
    const { time } = this.#world;
    time.after(Math.max(delay_ms, this.#unkillable_until_ms - time.now_ms), () => this.end(guest, 'SIGKILL'));
  }

  /** Its process has ended. @param code 0: it shut itself down */
  end(guest: SimGuest, signal: string | null, code: number | null = null): void {
    if (guest.gone) return;
    if (this.#on && this.#world.drbd.stalls(guest)) {
      guest.stuck = true;
      guest.dying = true;
      this.settle(guest);
      this.#world.drbd.afterWrite(guest, () => this.end(guest, signal, code));
      return;
    }
    if (this.#on && this.#world.mirrors.stalled.delaysExit(guest, () => this.end(guest, signal, code))) {
      guest.stuck = true;
      this.settle(guest);
      return;
    }
    guest.gone = true;
    this.#world.ceph.ended(guest, this.#on && signal === null);
    this.guests.delete(guest.spec.name);
    this.settle(guest);
    this.onExit(guest, signal, code);
  }

  /** The whole host stands still, or goes on. */
  setHostFrozen(frozen: boolean): void {
    this.#frozen = frozen;
    for (const guest of this.guests.values()) {
      this.settle(guest);
      if (!frozen && !guest.frozen) for (const act of guest.waiting.splice(0)) act();
    }
    if (!frozen) for (const act of this.#held.splice(0)) this.whenOn(act);
  }

  /** The power is cut: all of it is gone, and nobody is told. */
  powerOff(): void {
    this.onExit = () => undefined;
    this.#on = false;
    this.#held = [];
    for (const guest of [...this.guests.values()]) this.end(guest, null);
    this.setAddress(false);
    this.#frozen = false;
  }

  settle(guest: SimGuest): void {
    const runs =
      !guest.gone &&
      !guest.stuck &&
      guest.monitor === 'running' &&
      !guest.awaits &&
      !guest.frozen &&
      !this.#frozen;
    this.#world.ceph.settled(this, guest, runs);
    if (runs === guest.running) return;
    guest.running = runs;
    if (runs) {
      guest.begun += 1;
      const { memory } = guest;
      if (memory !== null && memory.of.begun !== memory.begun)
        this.#world.fail(
          `O1: ${guest.guest.name} goes on on ${this.host} with the memory of a guest that has run on since`,
        );
    }
    const { trace, time } = this.#world;
    trace.add(time.now_ms, this.host, `${runs ? 'runs' : 'halts'} ${guest.guest.name} ${guest.spec.tag}`);
    this.#world.watcher.runs(this.host, guest.guest.uuid, runs);
    this.#world.site?.guestRuns(guest);
  }
}
