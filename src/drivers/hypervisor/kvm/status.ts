/**
 * Lists, pauses and resumes guests. The last answer of each guest's monitor is cached, and is used while the
 * monitor is busy or hangs.
 */
import { steadyMs } from '../../process/steady-clock.ts';
import { continueProcess, isStoppedBySignal } from '../../process/stopped-process.ts';
import type { KeptProcess } from '../../process/types.ts';
import { DriverError } from '../../types.ts';
import type { GuestInfo, GuestSpec } from '../types.ts';
import { pausingDisks } from './disks/error-pause.ts';
import { fullDisks, io_error } from './disks/full-disks.ts';
import { retryFullDisks } from './disks/later-errors.ts';
import { failedDisks } from './disks/replica-disks.ts';
import { hasStateDiskFailed } from './firmware/state-errors.ts';
import { exportTpmDisk, hasTpm } from './firmware/tpm.ts';
import { boundConsoleLog, type GuestFiles, type GuestRecord, needMirrors } from './guest-directory.ts';
import { command_timeout_ms, queryStatus, stopForFencing, withMonitor } from './guest-monitor.ts';
import { type GuestProcesses, guestIdentity, guestName } from './guest-processes.ts';
import { hasWatchdog } from './hardware/crash-devices.ts';
import { screenPort } from './hardware/screen.ts';
import { FailedWrites } from './hung-storage/failed-writes.ts';
import type { QmpClient } from './qmp.ts';
import { memoryOf } from './resources/balloon.ts';
import { assignmentOf } from './resources/cpu-binding.ts';
import { noteLeftRunning, wasLeftRunning } from './resumed-marker.ts';
import { goesOnByItself, type Meaning, meaningOf } from './run-states.ts';
import { wasLastRunning } from './watchdog-log.ts';

const console_check_interval_ms = 60_000;
/**
 * A guest is reported as `no-answer` only after this long. A busy host or a slow flush can delay the monitor
 * for some seconds.
 */
const no_answer_ms = 30_000;

/**
 * The monitor command that lets a guest continue, by the reason why it is not running (its "halt"). Only the
 * reasons that nothing in Skein relies on are listed.
 */
const ending_commands: Readonly<Record<string, string>> = {
  monitor: 'cont',
  debugger: 'cont',
  freeze: 'cont',
  sleep: 'system_wakeup',
};

interface Observed {
  state?: GuestInfo['state'] | undefined;
  /** The guest's state, with the reason for a pause or a crash, according to the monitor's last answer. */
  meaning?: Meaning | undefined;
  /** Since when the monitor has failed to answer. */
  silent_since_ms?: number | undefined;
  /**
   * True if the process was frozen or stopped before its watchdog fired, and the monitor has since reported
   * no state other than `watchdog`.
   */
  was_frozen?: boolean;
  /**
   * True if this agent has started the guest or read its state, and the process has not been frozen since.
   */
  is_state_known?: boolean;
  details?: Pick<GuestInfo, 'memory_mib' | 'screen_port'> | undefined;
  full_disks?: readonly number[] | undefined;
  state_disk_failed?: true | undefined;
  failed_disks?: readonly string[] | undefined;
  writes?: FailedWrites | undefined;
  paused_by_disks?: readonly string[] | undefined;
  /** True if the guest was resumed, or was seen running, after the last call of `pause`. */
  may_run?: boolean;
  /** True if {@link GuestStatus.whilePaused} has paused the guest and has not resumed it. */
  own_pause?: boolean;
  /** True if the guest has run since {@link GuestStatus.whilePausedBetweenTurns} last began. */
  resumed?: boolean;
  /** True while {@link GuestStatus.whilePausedBetweenTurns} is in progress. */
  brief_pause?: boolean;
  /**
   * True if a pause by {@link GuestStatus.whilePaused} should have ended, but the monitor did not answer. The
   * guest must still be resumed.
   */
  resume_owed?: boolean;
  /** True once QEMU has been configured to keep running when its guest powers off. */
  outlives_guest?: boolean;
  console_checked_ms?: number;
}

export class GuestStatus {
  readonly #guests: GuestProcesses;
  readonly #query_timeout_ms: number;
  readonly #observed = new Map<string, Observed>();
  /** The names of the guests that this agent has started and whose CPUs have not run yet. */
  readonly #started_here = new Set<string>();

  constructor(guests: GuestProcesses, query_timeout_ms: number) {
    this.#guests = guests;
    this.#query_timeout_ms = query_timeout_ms;
  }

  #note(name: string, news: Observed): void {
    this.#observed.set(name, { ...this.#observed.get(name), ...news });
  }

  /** Clears the cached state of a guest, because a new process is about to be started under its name. */
  noteNewProcess(name: string): void {
    this.#started_here.add(name);
    this.#note(name, { state: undefined, outlives_guest: false, paused_by_disks: undefined });
    this.#note(name, {
      failed_disks: undefined,
      writes: undefined,
      state_disk_failed: undefined,
      details: undefined,
      own_pause: false,
      is_state_known: true,
    });
    this.#note(name, { meaning: undefined, silent_since_ms: undefined, was_frozen: false });
  }

  noteRunning(name: string): void {
    this.#started_here.delete(name);
    if (this.#observed.get(name)?.state === 'starting') this.#note(name, { state: 'running' });
    this.#note(name, { may_run: true, resumed: true });
  }

  forget(name: string): void {
    this.#observed.delete(name);
  }

  forgetAllBut(processes: readonly KeptProcess[]): void {
    const existing = new Set(processes.map(guestName));
    for (const name of this.#observed.keys()) if (!existing.has(name)) this.forget(name);
  }

  #meaningOf(name: string, status: string, started_paused = false): Meaning {
    if (status !== 'watchdog') this.#note(name, { was_frozen: false });
    const { was_frozen = false } = this.#observed.get(name) ?? {};
    const left_running = status === 'paused' && wasLeftRunning(this.#guests.files(name).qmp);
    return meaningOf(status, { started_paused, left_running, was_frozen });
  }

  async #query(client: QmpClient, name: string, guest: GuestSpec | undefined): Promise<string> {
    const timeout_ms = this.#query_timeout_ms;
    const disks = guest?.disks ?? [];
    if (this.#observed.get(name)?.resume_owed) await this.endOwnPause(name, client);
    const status = await queryStatus(client, timeout_ms);
    if (status === 'running') this.noteRunning(name);
    // Create the marker file which says that the guest was left running, if it is missing. The guest may have
    // been resumed by an older release, or by QEMU itself after a failed migration.
    const { qmp } = this.#guests.files(name);
    if (status === 'running' && !wasLeftRunning(qmp)) noteLeftRunning(qmp);
    const pausing = await pausingDisks(client, disks, status);
    const is_full = status === io_error && pausing.length === 0;
    this.#note(name, {
      full_disks: is_full ? await fullDisks(client, disks) : undefined,
      paused_by_disks: pausing.length > 0 ? pausing : undefined,
    });
    const failed_disks = await failedDisks(client, disks, timeout_ms);
    if (failed_disks.length > 0) this.#note(name, { failed_disks });
    // A write that has only paused the guest may be counted as failed too.
    const writes =
      status === 'running' ? (this.#observed.get(name)?.writes ?? new FailedWrites()) : undefined;
    if (writes?.isDue(steadyMs(), disks))
      writes.sample(steadyMs(), disks, await client.execute('query-blockstats', undefined, timeout_ms));
    this.#note(name, { writes });
    if (await hasStateDiskFailed(this.#guests.files(name), disks))
      this.#note(name, { state_disk_failed: true });
    if (guest) {
      await this.#outliveGuest(client, guest);
      const memory_mib = await memoryOf(client, guest, timeout_ms);
      const screen_port = await screenPort(client, guest.hvparams, timeout_ms);
      this.#note(name, { details: { memory_mib, ...(screen_port && { screen_port }) } });
    }
    // Report a brief pause for a snapshot as `running`. Otherwise the leader would keep showing the pause
    // until the next report, although the guest has resumed.
    const { own_pause, brief_pause } = this.#observed.get(name) ?? {};
    return status === 'paused' && own_pause && brief_pause ? 'running' : status;
  }

  /**
   * Configures the QEMU of a mirrored guest to keep running after a power-off, because only then can it
   * confirm that the replicas are identical. This is done here and not at the start, so that it also covers
   * guests that migrated here or that an earlier release started.
   */
  async #outliveGuest(client: QmpClient, { name, disks, helper }: GuestSpec): Promise<void> {
    if (helper || this.#observed.get(name)?.outlives_guest || !disks.some(({ mirror }) => mirror)) return;
    await client.execute('set-action', { shutdown: 'pause' }, this.#query_timeout_ms);
    this.#note(name, { outlives_guest: true });
  }

  /** Queries the guest's monitor if it is free. Otherwise returns the last known state. */
  async currentState(name: string, record: GuestRecord | null): Promise<GuestInfo['state']> {
    const { turns } = this.#guests;
    // Automatic repair acts on guests that are `starting`, so never guess that state for a guest that may be
    // running.
    const guess = this.#started_here.has(name) ? 'starting' : 'running';
    if (turns.busy(name)) return this.#observed.get(name)?.state ?? guess;
    try {
      const status = await turns.take(name, () =>
        withMonitor(this.#guests.files(name), this.#query_timeout_ms, (client) =>
          this.#query(client, name, record?.guest),
        ),
      );
      const meaning = this.#meaningOf(name, status, record?.paused);
      this.#note(name, { state: meaning.state, meaning, is_state_known: true, silent_since_ms: undefined });
      return meaning.state;
    } catch (error) {
      if (!(error instanceof DriverError)) throw error;
      this.#note(name, { silent_since_ms: this.#observed.get(name)?.silent_since_ms ?? steadyMs() });
      // A process that does not answer must be assumed to be running.
      return this.#observed.get(name)?.state ?? 'running';
    }
  }

  /** Returns why a guest in this state is not running: its crash or its halt. */
  #cause(
    process: KeptProcess,
    state: GuestInfo['state'],
    record: GuestRecord | null,
  ): Pick<GuestInfo, 'crash' | 'halt'> {
    const { meaning, silent_since_ms, paused_by_disks } = this.#observed.get(guestName(process)) ?? {};
    if (process.frozen) return { halt: 'skein' };
    if (state === 'shutdown') return meaning?.crash ? { crash: meaning.crash } : {};
    if (silent_since_ms !== undefined && isStoppedBySignal(process.pid)) return { halt: 'signal' };
    if (steadyMs() - (silent_since_ms ?? Infinity) >= no_answer_ms) {
      // A guest that uses only its secondary replica may be waiting for that, which the kernel does not show.
      const guest = state === 'running' && record?.switched_to === undefined && record?.guest;
      const is_deadlocked = guest && this.#guests.hangs?.isDeadlocked(process, guest);
      return { halt: is_deadlocked ? 'deadlock' : 'no-answer' };
    }
    if (state !== 'paused') return {};
    return { halt: paused_by_disks ? 'disk' : (meaning?.halt ?? 'skein') };
  }

  async #noteFreeze(name: string, guest: GuestSpec | undefined): Promise<void> {
    if (!hasWatchdog(guest?.hvparams ?? {}) || this.#observed.get(name)?.was_frozen) return;
    if (await wasLastRunning(this.#guests.files(name))) this.#note(name, { was_frozen: true });
  }

  async info(process: KeptProcess, record: GuestRecord | null): Promise<GuestInfo> {
    const name = guestName(process);
    if (steadyMs() - (this.#observed.get(name)?.console_checked_ms ?? 0) > console_check_interval_ms) {
      this.#note(name, { console_checked_ms: steadyMs() });
      await boundConsoleLog(this.#guests.files(name));
    }
    const hang = this.#guests.hangs?.observe(process, record?.guest);
    // The monitor of a hung guest may not answer, and would delay every list of this host's guests.
    const known = hang?.state ?? (hang?.storage_hang && this.#observed.get(name)?.state);
    const state = process.frozen ? 'paused' : (known ?? (await this.currentState(name, record)));
    // The state of a frozen guest is unknown, because the thread that watches the lease while an agent starts
    // (src/keeper/start-guard) may have paused it without this driver's knowledge.
    this.#note(name, process.frozen ? { is_state_known: false, silent_since_ms: undefined } : { state });
    // A storage hang is reported in its own field, so it is not also reported as a halt.
    const cause = known && state !== 'shutdown' ? {} : this.#cause(process, state, record);
    if (process.frozen || cause.halt === 'signal') await this.#noteFreeze(name, record?.guest);
    const is_state_assumed = !process.frozen && !this.#observed.get(name)?.is_state_known;
    const { memory_mib = 0, vcpus = 0 } = record?.guest ?? {};
    const assignment = record && (await assignmentOf(process.pid, record.guest));
    const { details, full_disks, failed_disks, state_disk_failed, paused_by_disks, writes } =
      this.#observed.get(name) ?? {};
    return {
      name,
      ...guestIdentity(process),
      state,
      ...cause,
      ...(is_state_assumed && { is_state_assumed }),
      memory_mib,
      vcpus,
      pid: process.pid,
      ...(record && { accel: record.accel }),
      ...(record?.guest.devices && { devices: record.guest.devices }),
      ...details,
      ...(assignment && { assignment }),
      ...(full_disks && { full_disks }),
      ...(state_disk_failed && { state_disk_failed }),
      ...(failed_disks && { failed_disks }),
      ...(paused_by_disks && { paused_by_disks }),
      ...(record?.switched_to !== undefined && { switched_to: record.switched_to }),
      ...(process.held && { held: true }),
      ...(writes?.is_failing && { storage_hang: 'failing' }),
      ...hang,
    };
  }

  pause(name: string, timeout_ms: number): Promise<boolean> {
    const stop = async (client: QmpClient, files: GuestFiles): Promise<boolean> => {
      this.#note(name, { may_run: false, own_pause: false });
      await stopForFencing(client, files, timeout_ms);
      const status = await queryStatus(client, timeout_ms);
      if (status === 'running')
        throw new DriverError(
          'failed',
          `cannot pause ${name}: QEMU accepted "stop", but the guest is still running`,
        );
      this.#note(name, { state: 'paused', meaning: this.#meaningOf(name, status) });
      return !goesOnByItself(status) && !hasTpm(files);
    };
    return this.#guests.monitor(name, stop, timeout_ms);
  }

  /**
   * Runs `act` while the guest is paused. The caller must hold the guest's lock (its "turn"). The guest is
   * resumed only if this call paused it, so a {@link pause} is never undone.
   */
  async whilePaused(
    name: string,
    client: QmpClient,
    timeout_ms: number,
    act: () => Promise<void>,
  ): Promise<void> {
    try {
      if ((await queryStatus(client, timeout_ms)) === 'running') {
        this.#note(name, { own_pause: true });
        await client.execute('stop', undefined, timeout_ms);
      }
      const status = await queryStatus(client, timeout_ms);
      if (status === 'running' || goesOnByItself(status))
        throw new DriverError('failed', `cannot pause ${name}: its state is "${status}"`);
      await act();
    } finally {
      // If the monitor does not answer now, the next query resumes the guest.
      this.#note(name, { resume_owed: true });
      await this.endOwnPause(name, client);
    }
  }

  /**
   * Like {@link whilePaused}, but it releases the monitor during `act`, so that fencing never has to wait for
   * a slow storage operation.
   */
  async whilePausedBetweenTurns(name: string, limit_ms: number, act: () => Promise<void>): Promise<void> {
    let ended: Promise<boolean> | undefined;
    /** Ends the pause, and resolves with whether the guest had stayed paused until then. */
    const end = (): Promise<boolean> => {
      ended ??= this.#guests.monitor(name, async (client) => {
        const lasted =
          this.#observed.get(name)?.resumed !== true &&
          (await queryStatus(client, command_timeout_ms)) !== 'running';
        await this.endOwnPause(name, client);
        return lasted;
      });
      return ended;
    };
    const timer = setTimeout(() => end().catch(() => undefined), limit_ms);
    try {
      await this.#guests.monitor(name, async (client) => {
        this.#note(name, { resumed: false, resume_owed: false, brief_pause: true });
        if ((await queryStatus(client, limit_ms)) !== 'running') return;
        this.#note(name, { own_pause: true });
        await client.execute('stop', undefined, limit_ms);
      });
      await act();
      if (ended === undefined && (await end())) return;
      throw new DriverError(
        'timeout',
        `${name} had to continue before the storage was done (the limit is ${limit_ms / 1000} s)`,
      );
    } finally {
      clearTimeout(timer);
      await end().catch(() => this.#note(name, { resume_owed: true }));
      this.#note(name, { brief_pause: false });
    }
  }

  /**
   * Resumes a guest that {@link whilePaused} paused, also later if the monitor did not answer at the time.
   * The caller must hold the guest's lock.
   */
  async endOwnPause(name: string, client: QmpClient): Promise<void> {
    if (this.#observed.get(name)?.own_pause !== true || (await this.#isUnmirrored(name))) return;
    if (
      (await queryStatus(client, command_timeout_ms)) === 'paused' &&
      !(await this.#hasFailed(name, client))
    )
      await client.execute('cont', undefined, command_timeout_ms);
    this.#note(name, { own_pause: false, resume_owed: false });
  }

  /** @param onRunning Called once the guest is running, while the guest's lock is still held. */
  resume(name: string, onRunning: (client: QmpClient, files: GuestFiles) => Promise<void>): Promise<void> {
    return this.#guests.monitor(name, async (client, files) => {
      needMirrors(await this.#guests.record(name));
      if (await this.#hasFailed(name, client)) return this.noteRunning(name);
      // Do not resume a crashed guest. QEMU would let it continue, and the crash would be forgotten.
      if (!this.#meaningOf(name, await queryStatus(client, command_timeout_ms)).crash)
        await client.execute('cont', undefined, command_timeout_ms);
      const status = await queryStatus(client, command_timeout_ms);
      const meaning = this.#meaningOf(name, status);
      this.#note(name, { state: meaning.state, meaning });
      if (meaning.crash || meaning.halt === 'sleep') return;
      if (status === 'running' || status === io_error) this.noteRunning(name);
      if (status === 'running') return await onRunning(client, files);
      // The guest's disk is still full. `retryWrites` handles that.
      if (status === io_error) return;
      const message = `cannot resume ${name}: QEMU accepted "cont", but its state is "${status}"`;
      throw new DriverError('failed', message, `read ${files.qemu_log}`);
    });
  }

  /**
   * Lets a guest continue that was stopped by a signal, paused by an administrator or a debugger, or
   * suspended. Resolves with whether it did so. See {@link HypervisorDriver.endHalt}.
   */
  async endHalt(name: string, isAllowed: () => boolean): Promise<boolean> {
    const process = await this.#guests.find(name);
    if (process === undefined || process.frozen) return false;
    if (isStoppedBySignal(process.pid)) return isAllowed() && continueProcess(process.pid);
    const { state = 'running' } = this.#observed.get(name) ?? {};
    if (this.#cause(process, state, await this.#guests.record(name)).halt === 'deadlock') {
      // Nothing can make it continue. Repair starts it again, as after a crash.
      if (isAllowed()) await this.#guests.kill(name);
      return false;
    }
    return await this.#guests.monitor(name, (client) => this.endHaltInTurn(name, client, isAllowed));
  }

  async endHaltInTurn(name: string, client: QmpClient, isAllowed: () => boolean): Promise<boolean> {
    const { halt = '' } = this.#meaningOf(name, await queryStatus(client, command_timeout_ms));
    const command = ending_commands[halt];
    if (command === undefined || (await this.#hasFailed(name, client))) return false;
    if (await this.#isUnmirrored(name)) return false;
    // Do not resume during a snapshot, which relies on the pause even if the guest was already paused when
    // the snapshot began.
    if (this.#observed.get(name)?.brief_pause || !isAllowed()) return false;
    await client.execute(command, undefined, command_timeout_ms);
    this.#note(name, { state: 'running', was_frozen: false });
    this.noteRunning(name);
    return true;
  }

  /**
   * Returns whether a disk error has paused the guest. Only {@link retryFailed} may resume such a guest,
   * because its local replicas may have been marked as failed in the Raft log.
   */
  async #hasFailed(name: string, client: QmpClient): Promise<boolean> {
    const disks = (await this.#guests.record(name))?.guest.disks ?? [];
    return (await pausingDisks(client, disks)).length > 0;
  }

  async #isUnmirrored(name: string): Promise<boolean> {
    return (await this.#guests.record(name))?.unmirrored !== undefined;
  }

  retryFailed(name: string): Promise<void> {
    return this.#guests.monitor(name, async (client, files) => {
      if (await this.#isUnmirrored(name)) return;
      const { may_run, brief_pause } = this.#observed.get(name) ?? {};
      if (may_run !== true || brief_pause || !(await this.#hasFailed(name, client))) return;
      await client.execute('cont', undefined, command_timeout_ms);
      this.#note(name, { state: 'running', paused_by_disks: undefined });
      // Export the TPM's disk again, in case a migration removed the export and then failed on the same disk
      // error.
      await exportTpmDisk(client, files);
    });
  }

  retryWrites(name: string): Promise<void> {
    return this.#guests.monitor(name, async (client) => {
      // Do not resume a guest that {@link pause} has paused in the meantime, because its caller relies on the
      // pause.
      if (this.#observed.get(name)?.may_run !== true || (await this.#isUnmirrored(name))) return;
      if (
        (await queryStatus(client, command_timeout_ms)) === io_error &&
        !(await this.#hasFailed(name, client))
      )
        await retryFullDisks(client);
    });
  }
}
