/**
 * The storage of one simulated Raft member, which outlives its processes: its disk, its state image (the
 * saved copy of its state machine), and the faults of both. Opening the log checks that the disk still has
 * everything that the previous process was told is durable. A loss without injected damage fails the run.
 */
import {
  bootstrapLog,
  type Configuration,
  diskSpool,
  LogExistsError,
  type MemberId,
  openLogStore,
  type SnapshotSpool,
} from '../../src/consensus/index.ts';
import type { Knobs } from '../kit/knobs.ts';
import type { SimClock, SimProcess } from './clock.ts';
import { type DiskOperation, diskError, SimDisk } from './disk.ts';
import { emptyStable, type KvMachine, type Stable } from './kv.ts';
import { type LogEvents, WatchedLog } from './watched-log.ts';
import type { World } from './world.ts';

export class MemberStorage {
  readonly stable: Stable = emptyStable();
  readonly disk = new SimDisk();
  /** The disk completes no write or sync before this time. */
  stalled_until_ms = 0;
  /** While this is true, no write of an image completes. */
  image_held = false;
  /** The fraction of writes and syncs that fail. */
  error_rate = 0;
  /**
   * A description of the injected damage to the stored log. Null if there is none, or if the next start was
   * not affected by it.
   */
  damage: string | null = null;
  /**
   * Whether a start has found the log damaged. The member then only receives entries, and does not count
   * towards a quorum.
   */
  faulty = false;
  readonly #world: World;
  readonly #id: MemberId;
  readonly #configuration: Configuration;
  #founded = false;
  /** The log as the previous process knew it. */
  #log: WatchedLog | null = null;
  /** Whether the last process ended in a power cut. Its last write may then not be marked as durable. */
  #torn = false;

  constructor(world: World, id: MemberId, configuration: Configuration) {
    this.#world = world;
    this.#id = id;
    this.#configuration = configuration;
  }

  /**
   * Opens the log and the spool (temporary files for incoming snapshots) for the process `env`.
   * @throws Any error of opening a log store, including injected ones.
   */
  async open(
    env: SimProcess,
    events: LogEvents,
  ): Promise<{ readonly log: WatchedLog; readonly spool: SnapshotSpool }> {
    const w = this.#world;
    const disk = this.disk.attach((operation) => this.#before(env, operation));
    const was_damaged = this.damage !== null;
    if (!this.#founded) {
      await bootstrapLog(disk, this.#configuration).catch((error: unknown) => {
        // An earlier process may have created the log and died before `#founded` was set.
        if (!(error instanceof LogExistsError)) throw error;
      });
      this.#founded = true;
    }
    const { segment_bytes, reserve_bytes, chunk_bytes } = w.knobs;
    const warn = (message: string, fields: Record<string, unknown>) =>
      w.watch.line(w.member(this.#id), 'warn', message, fields);
    const bursts = this.#world.knobs.bursts && { room_bytes: 4096, after: env.after.bind(env) };
    const store = await openLogStore(disk, { segment_bytes, reserve_bytes, warn, ...bursts });
    const log = new WatchedLog(store, events);
    this.#judgeStart(log, was_damaged);
    this.#log = log;
    // Each spool file holds only a few chunks, so that most snapshots need several files.
    return { log, spool: diskSpool(disk, 4 * chunk_bytes) };
  }

  /**
   * Called when the member's process has ended.
   * @param machine Its state machine, or null if that was not open yet.
   */
  ended(power_cut: boolean, machine: KvMachine | null): void {
    const { draws, knobs } = this.#world;
    const { stable } = this;
    // The image may contain more than was flushed, because a database is free to write early.
    const ahead = machine !== null && stable.writing === null && draws.chance(knobs.image_ahead);
    if (stable.writing !== null && draws.chance(0.5)) stable.image = stable.writing;
    else if (ahead) stable.image = machine.image();
    stable.writing = null;
    // Never combine a torn write with damage. Damage right after a power cut can look like a torn write that
    // was never acknowledged (docs/internals/consensus.md).
    this.#torn = power_cut && this.damage === null;
    if (this.#torn) this.disk.crash(draws);
    this.disk.astray = null;
  }

  /**
   * Corrupts one place in the log.
   * @param open Whether a process has the log open.
   * @returns Whether anything was corrupted.
   */
  rot(draws: Knobs, open: boolean): boolean {
    if (this.#torn && !open) return false;
    this.damage = this.disk.rot(draws);
    return this.damage !== null;
  }

  /**
   * Sends one write to the log to another sector of the same file: the next one for which `may` returns true.
   */
  misdirect(draws: Knobs, may: () => boolean, done: () => void): void {
    this.disk.astray = (name, offset, size) => {
      if (!may()) return null;
      const sectors = Math.floor(size / 512);
      const to = draws.integer(0, sectors) * 512 + (offset % 512);
      if (to === offset) return null;
      this.disk.astray = null;
      this.damage = `${name}: a write for ${offset} went to ${to}`;
      done();
      return to;
    };
  }

  /** Ends all faults of the storage. Damage that was already done remains. */
  calm(): void {
    this.stalled_until_ms = 0;
    this.image_held = false;
    this.error_rate = 0;
    this.disk.astray = null;
    this.disk.capacity_bytes = Number.POSITIVE_INFINITY;
  }

  /**
   * Checks a newly opened log. It must contain everything that was acknowledged, or report damage that was
   * really injected.
   */
  #judgeStart(log: WatchedLog, was_damaged: boolean): void {
    const w = this.#world;
    const { fault } = log.initial;
    if (fault !== undefined) {
      if (this.damage === null)
        w.oracle.fail(`member ${this.#id} finds damage where none was done: ${fault.reason}`);
      if (!this.faulty) w.marks.hit('damage of the log found at a start');
      this.faulty = true;
      return;
    }
    if (this.faulty) w.oracle.fail(`member ${this.#id} has forgotten that its log was damaged`);
    const broken = this.#log?.broken(log.initial) ?? null;
    if (broken !== null)
      w.oracle.fail(`the disk of member ${this.#id} broke a promise: ${broken} (${this.damage ?? 'sound'})`);
    // Damage that was done during this start may have come after the read, so only the next start can judge
    // it.
    if (!was_damaged) return;
    w.marks.hit('damage of the log without effect');
    this.damage = null;
  }

  #before(env: SimProcess, operation: DiskOperation): Promise<void> | null {
    const w = this.#world;
    if (env.state === 'stopped') return new Promise(() => undefined);
    w.clock.stir(env);
    if (operation === 'list' || operation === 'read' || operation === 'open') return null;
    if (this.error_rate > 0 && w.draws.chance(this.error_rate)) {
      w.faults.hit('disk error');
      throw diskError('EIO', operation);
    }
    const { sync_ms, slow_ms, slow } = w.knobs.disk;
    let wait_ms = Math.max(0, this.stalled_until_ms - w.clock.now_ms);
    if (operation === 'sync' || operation === 'directory') {
      if (sync_ms > 0) wait_ms += w.draws.exponential(sync_ms);
      if (slow > 0 && w.draws.chance(slow) && !w.calm) wait_ms += w.draws.exponential(slow_ms);
    }
    return wait_ms === 0 ? null : sleep(w.clock, env, wait_ms);
  }
}

/**
 * Sleeps in a process. It marks the process as active afterwards, because the waiting code then continues.
 */
export function sleep(clock: SimClock, env: SimProcess, delay_ms: number): Promise<void> {
  return new Promise((resolve) => {
    env.after(delay_ms, () => {
      clock.stir(env);
      resolve();
    });
  });
}

/** Returns whether an error is an injected disk error. */
export function isInjected(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'EIO' || error.code === 'ENOSPC');
}
