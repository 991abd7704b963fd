/**
 * The kernel of a simulated host. It holds what outlives Skein's two processes, the agent and its supervisor
 * (the keeper), until the power is cut: the guest processes with their monitors, and the master IP. This is
 * the only place that notifies the invariant checks (`watcher`) when a guest's virtual CPUs start or stop,
 * and it reports every such change.
 */
import type { GuestDisk, GuestSpec } from '../../../src/drivers/hypervisor/types.ts';
import type { ProcessSpec } from '../../../src/drivers/process/types.ts';
import type { World } from '../world.ts';
import type { Sending } from './migration.ts';
import { SimGate } from './mirror.ts';
import type { SimProcess } from './sim-process.ts';

export interface SimGuest {
  readonly spec: ProcessSpec;
  guest: GuestSpec;
  /** The new volumes of its moving disks, by the old UUIDs. Once they are joined, it writes to both. */
  move?:
    | { readonly volumes: ReadonlyMap<string, GuestDisk>; readonly ready_ms: number; is_joined: boolean }
    | undefined;
  readonly pid: number;
  /** The run state that the guest's monitor reports. `prelaunch` means that its CPUs have never run. */
  monitor: 'prelaunch' | 'running' | 'stopped';
  /** Whether the keeper has frozen the process. */
  frozen: boolean;
  paused_proven: boolean;
  /** Whether the guest stays frozen until the agent explicitly asks to thaw it. */
  held: boolean;
  /** Whether the process was sent SIGKILL. */
  dying: boolean;
  /** Set if the process is exiting but blocked in the kernel on a write or a device. Its CPUs do not run. */
  stuck?: true;
  /**
   * `asked` is set when the guest's power button was pressed, and `powered_off` when the guest has shut down.
   */
  asked?: true;
  powered_off?: true;
  gone: boolean;
  running: boolean;
  /** Whether this is an incoming migration that has not received its state yet, and therefore cannot run. */
  awaits: boolean;
  /**
   * Set once the driver's `arrive` has completed the incoming migration. The next agent may repeat that call.
   */
  arrived?: true;
  /**
   * Whether part of the memory is still on the source of a post-copy migration. The guest may run meanwhile.
   */
  lacks: boolean;
  /** The port on which an incoming migration receives its state, or null if there is none. */
  door: number | null;
  sending: Sending | null;
  /** How often its virtual CPUs have begun to run. */
  begun: number;
  /**
   * For a migrated guest: the source guest, its `begun` count when the memory was sent, and the source host.
   */
  memory: { readonly of: SimGuest; readonly begun: number; readonly host: string } | null;
  /** The monitor commands that are queued while the guest is frozen. */
  readonly waiting: (() => void)[];
}

/**
 * A running script of an OS definition. It keeps running while its agent is frozen, and dies with the agent.
 */
export interface SimProgram {
  readonly agent: SimProcess;
  /**
   * The key of the job step that runs the program. Null if the program writes nothing that could be handed to
   * another host.
   */
  readonly step: string | null;
  /**
   * Whether the agent has registered the process with the keeper, so that the keeper kills it when the host's
   * lease expires.
   */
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
  /**
   * The disk gate, which is the process that replicates the writes of mirrored disks. It lives as long as the
   * host's keeper.
   */
  gate = new SimGate();
  #on = true;
  #unkillable_until_ms = 0;
  #unfreezable_until_ms = 0;
  /** The callbacks that run when the frozen host is thawed. */
  #held: (() => void)[] = [];
  /** Called when a guest's process has exited. */
  onExit: (guest: SimGuest, signal: string | null, code: number | null) => void = () => undefined;
  /** Called when a program exits while its agent is alive. */
  onProgramExit: () => void = () => undefined;
  /** Called a few milliseconds before the keeper is asked to start an HA-managed guest. */
  onGuardedStart: () => void = () => undefined;

  constructor(world: World, host: string) {
    this.#world = world;
    this.host = host;
    world.watcher.leases.booted(host);
    world.devices.booted(host);
  }

  /** Whether the whole host is frozen. */
  get frozen(): boolean {
    return this.#frozen;
  }

  get on(): boolean {
    return this.#on;
  }

  /** Runs `act` now, or after the thaw if the host is frozen. It never runs if the host is off. */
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
    this.#world.devices.opened(this.host, made);
    if (guest.devices !== undefined) this.#world.marks.hit('guest got devices');
    this.#world.watcher.leases.started(this.host, guest.uuid, guest.epoch);
    return made;
  }

  /** The programs that are still running, by PID. */
  get programs(): Map<number, SimProgram> {
    for (const [pid, { agent }] of this.#programs) if (agent.ended) this.#programs.delete(pid);
    return this.#programs;
  }

  /** Starts a program and returns its PID. */
  spawnProgram(program: SimProgram): number {
    this.#programs.set(this.#next_pid, program);
    return this.#next_pid++;
  }

  endProgram(pid: number): void {
    if (this.#programs.delete(pid)) this.onProgramExit();
  }

  /**
   * For `duration_ms`, no signal kills a guest, as if it were blocked on a device. This models the worst
   * case, in which the guest keeps running.
   */
  blockKills(duration_ms: number): void {
    this.#unkillable_until_ms = this.#world.time.now_ms + duration_ms;
  }

  /**
   * For `duration_ms`, the keeper cannot confirm that a guest has frozen when it tries to freeze it. This
   * models the worst case, in which the guest keeps running.
   */
  blockFreezes(duration_ms: number): void {
    this.#unfreezable_until_ms = this.#world.time.now_ms + duration_ms;
  }

  get blocks_freezes(): boolean {
    return this.#world.time.now_ms < this.#unfreezable_until_ms;
  }

  /** Delivers a command to a guest's monitor. It runs now, or when the guest is thawed. */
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

  /** Sends SIGKILL for the keeper. The process exits after `delay_ms`. */
  kill(guest: SimGuest, delay_ms: number): void {
    if (guest.dying || guest.gone) return;
    guest.dying = true;
    this.signal(guest, delay_ms);
  }

  /** Sends SIGKILL without the keeper's knowledge. */
  signal(guest: SimGuest, delay_ms = 1): void {
    const { time } = this.#world;
    time.after(Math.max(delay_ms, this.#unkillable_until_ms - time.now_ms), () => this.end(guest, 'SIGKILL'));
  }

  /**
   * Ends the guest's process, once it is no longer blocked on a write or a device.
   * @param code The exit code. 0 means that the guest shut itself down.
   */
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
    // The real keeper lists a process until its devices are free, and so does the simulated one.
    if (this.#on && this.#world.devices.delaysExit(this.host, guest, () => this.end(guest, signal, code))) {
      guest.stuck = true;
      guest.dying = true;
      this.settle(guest);
      return;
    }
    guest.gone = true;
    this.#world.devices.closed(this.host, guest);
    this.#world.ceph.ended(guest, this.#on && signal === null);
    this.guests.delete(guest.spec.name);
    this.settle(guest);
    this.onExit(guest, signal, code);
  }

  /** Freezes or thaws the whole host. */
  setHostFrozen(frozen: boolean): void {
    this.#frozen = frozen;
    for (const guest of this.guests.values()) {
      this.settle(guest);
      if (!frozen && !guest.frozen) for (const act of guest.waiting.splice(0)) act();
    }
    if (!frozen) for (const act of this.#held.splice(0)) this.whenOn(act);
  }

  /** Cuts the power. All guests and the master IP disappear, and `onExit` is not called. */
  powerOff(): void {
    this.onExit = () => undefined;
    this.#on = false;
    this.#held = [];
    for (const guest of [...this.guests.values()]) this.end(guest, null);
    this.setAddress(false);
    this.#frozen = false;
  }

  /** Has a running guest write to each of its disks (volume-data.ts and oracles/moved-data.ts). */
  writeDisks({ guest, move, running }: SimGuest): void {
    if (!running) return;
    for (const { uuid } of guest.disks) {
      const copy = move?.is_joined ? move.volumes.get(uuid)?.uuid : undefined;
      this.#world.data.guestWrites(this.host, copy === undefined ? [uuid] : [uuid, copy]);
      if (!this.#world.mirrors.moved.write(uuid, copy))
        this.#world.fail(`O2: ${guest.name} runs on ${this.host} with the outdated volume ${uuid}`);
    }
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
      this.writeDisks(guest);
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
