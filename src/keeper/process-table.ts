/**
 * The processes that the keeper, the host's supervisor process, has started or adopted from the node's agent.
 * A protected process, such as an HA-managed guest, may run only under the host's lease from the cluster. It
 * is fenced (frozen or killed) when the lease expires, unless HA is disarmed (turned off). For a Xen guest,
 * the process monitors a domain, which must be paused or destroyed with it.
 *
 * - Each name has at most one process.
 * - No protected process starts without a valid lease.
 * - `kill` resolves only when the kernel shows that the process and its children are gone.
 * - A new process enters the table synchronously, so fencing cannot miss it.
 */

import { type ChildProcess, spawn as spawnChild } from 'node:child_process';
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { isFileBusy } from '../drivers/devices/is-busy.ts';
import { whenSafeToHold } from '../drivers/hypervisor/kvm/before-hold.ts';
import type { KeptProcess, ProcessSpec } from '../drivers/process/types.ts';
import { because, withInfo } from '../errors/error-info.ts';
import { sleep } from '../runtime/sleep.ts';
import { watchAdopted } from './adopted.ts';
import { setCpuset } from './cpusets.ts';
import { afterProof, type FenceProcess } from './fence-action.ts';
import * as group from './freezer.ts';
import { HeldSockets } from './held-sockets.ts';
import { findSetpriv, isLaunched, isUntied, launchArguments } from './launch.ts';
import { isRunning, procStat } from './proc-stat.ts';
import { timers } from './timers.ts';
import type { Guarded } from './watchdog.ts';
import { type DomainRecords, XenDomain } from './xen-domain.ts';

export interface ProcessExit {
  readonly name: string;
  readonly tag: string;
  readonly code: number | null;
  readonly signal: string | null;
  readonly log_tail: string;
  /**
   * It is set only after a SIGKILL. It is `keeper` if the keeper sent the signal. Otherwise it is the
   * process's pid, with which the agent can check whether the OOM killer sent it.
   */
  readonly killed?: 'keeper' | number;
}

interface Entry {
  readonly spec: Pick<
    ProcessSpec,
    | 'name'
    | 'tag'
    | 'protected'
    | 'log_file'
    | 'log_may_hang'
    | 'untied'
    | 'domain'
    | 'needs_drain'
    | 'devices'
  >;
  readonly child: Pick<ChildProcess, 'pid' | 'kill'>;
  readonly group: group.FreezerGroup;
  readonly ready: Promise<{ readonly pid: number }>;
  readonly domain?: XenDomain;
  /** The file that tells the next keeper about the domain. */
  readonly record?: string;
  /** Resolves when the Xen domain is gone. It is set when the process is killed or exits. */
  destroyed?: Promise<void>;
  /** The guest's storage prevents its pending writes from reaching the host that takes the instance over. */
  fenced_io?: boolean;
  paused_proven: boolean;
  frozen: boolean;
  /**
   * `hold` was called, although the freeze may be unconfirmed. Only `letGo` ends the hold; a renewed lease
   * does not.
   */
  held: boolean;
  /**
   * The keeper is draining the guest's I/O before it freezes the guest. A thaw must be refused meanwhile,
   * because the keeper's `stop` command to the hypervisor could still follow it.
   */
  is_being_held?: boolean;
  /**
   * The held guest was seen to run no code, although some threads still wait for I/O in the kernel. This is
   * accepted as frozen only with `fenced_io`.
   */
  in_kernel: boolean;
  dying: boolean;
  ended: Pick<ProcessExit, 'code' | 'signal' | 'killed'> | null;
}

export interface ProcessTableOptions {
  readonly freezer: group.Freezer;
  readonly domains: DomainRecords;
  readonly run_dir: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /**
   * Returns why no protected process may start now, or an empty string. It is called at the moment of each
   * start.
   */
  readonly refusal: () => string;
  readonly onExit: (exit: ProcessExit) => void;
  readonly log: (message: string, fields?: Record<string, unknown>) => void;
}

/** No host runs this many guests. The limit keeps a runaway loop of starts from overloading the host. */
export const max_processes = 1024;
/**
 * A launch includes building the sandbox, which runs dozens of programs and is slow on an overloaded host.
 * The agent waits 30 s for the keeper's answer.
 */
const launch_timeout_ms = 25_000;
/**
 * The longest interval between checks that a process is gone. It is short, because a restart waits for the
 * result.
 */
const longest_poll_ms = 50;
/**
 * How long `hold` waits. Regardless of this, a guest that is not proven to be paused is killed when fencing
 * is due.
 */
const hold_timeout_ms = 5_000;
const hold_poll_ms = 5;
const log_tail_bytes = 2048;
const step_prefix = 'step/';
const untouched = {
  paused_proven: false,
  frozen: false,
  held: false,
  in_kernel: false,
  dying: false,
  ended: null,
} as const;
const inherited = ['PATH', 'HOME', 'LANG', 'TMPDIR', 'XDG_RUNTIME_DIR'];

export class ProcessTable {
  readonly #options: ProcessTableOptions;
  readonly #entries = new Map<string, Entry>();
  readonly #sockets = new Map<string, HeldSockets>();

  constructor(options: ProcessTableOptions) {
    this.#options = options;
  }

  /**
   * Rejects with a readable message if the name is taken, the lease or setpriv is missing, or the exec fails.
   */
  spawn(spec: ProcessSpec): Promise<{ readonly pid: number }> {
    const present = this.#entries.get(spec.name);
    if (present !== undefined) {
      if (present.spec.tag === spec.tag && !present.dying) return present.ready;
      const state = present.dying ? 'is still exiting' : 'is running';
      return Promise.reject(
        new Error(`${spec.name} ${state} with tag '${present.spec.tag}', wanted '${spec.tag}'`),
      );
    }
    const refusal = spec.argv.length === 0 ? `${spec.name} has an empty command` : this.#refusal(spec);
    if (refusal !== '') return Promise.reject(new Error(refusal));
    try {
      return this.#launch(spec);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Makes a program that the agent has started for a job a protected process, with all its future children.
   * It must have no children yet.
   * @throws Error without a lease, or if the process does not exist
   */
  adopt(pid: number): void {
    const spec = { name: `${step_prefix}${pid}`, tag: '', protected: true, log_file: '/dev/null' };
    const refusal = this.#entries.has(spec.name) ? `${spec.name} already exists` : this.#refusal(spec);
    if (refusal !== '') throw new Error(refusal);
    const stat = procStat(pid);
    if (pid <= 1 || stat?.session !== pid)
      throw new Error(`pid is ${pid}, expected the pid of a session leader`);
    const { start_ticks } = stat;
    const entry: Entry = {
      spec,
      child: { pid, kill: (signal) => isRunning(pid, start_ticks) && process.kill(pid, signal) },
      group: { ...group.createGroup(this.#options.freezer, spec.name), leader: { pid, start_ticks } },
      ready: Promise.resolve({ pid }),
      ...untouched,
    };
    this.#entries.set(spec.name, entry);
    void watchAdopted(pid, start_ticks)
      .catch((error: Error) => this.#options.log('process error', { name: spec.name, error: error.message }))
      .then(() => this.#ended(entry, null, null));
    group.joinGroup(entry.group, pid);
  }

  /**
   * Kills the programs of job steps after their agent has gone, because the next agent may run those steps
   * again.
   */
  killAdopted(): void {
    for (const [name, entry] of this.#entries) if (name.startsWith(step_prefix)) this.#kill(entry);
  }

  #refusal(spec: Entry['spec']): string {
    if (this.#entries.size >= max_processes)
      return `the keeper is already running its maximum of ${max_processes} processes`;
    if (spec.untied && (spec.protected || this.#options.freezer.kind === 'signals'))
      return `${spec.name} would outlive the keeper, because it changes its user; that is allowed only for instances that are not HA-managed, on hosts with cgroups`;
    if (spec.domain && this.#options.freezer.kind === 'signals')
      return `${spec.name} needs cgroups, as all Xen guests do`;
    const twin = spec.domain && this.list().find(({ domain }) => domain?.uuid === spec.domain?.uuid);
    if (twin) return `${spec.name} still has a Xen domain, as ${twin.name}`;
    return spec.protected ? this.#options.refusal() : '';
  }

  #launch(spec: ProcessSpec): Promise<{ readonly pid: number }> {
    const setpriv = findSetpriv(this.#options.env.PATH);
    if (setpriv === null) {
      throw new Error(
        `${spec.name} needs the program setpriv, so that it is killed when the keeper exits: install util-linux`,
      );
    }
    const env: Record<string, string> = {};
    for (const key of inherited) {
      const value = this.#options.env[key];
      if (value !== undefined) env[key] = value;
    }
    const sockets = spec.holds_sockets === true ? this.#socketsOf(spec.name) : null;
    const { stdio = [], argv = [] } = sockets?.inheritance() ?? {};
    const record = spec.domain ? this.#options.domains.fileFor(spec.domain.uuid) : '';
    const files = { log: spec.log_may_hang ? spec.log_file : '', record };
    const log_fd = openSync(spec.log_may_hang ? '/dev/null' : spec.log_file, 'w', 0o600);
    const freezer_group = group.createGroup(this.#options.freezer, spec.name);
    let child: ChildProcess;
    try {
      setCpuset(freezer_group.dir, spec.cpuset);
      const command = launchArguments(process.pid, freezer_group.dir, files, [...spec.argv, ...argv]);
      child = spawnChild(setpriv, command, {
        cwd: spec.cwd,
        env: { ...env, ...spec.env },
        detached: true,
        stdio: ['ignore', log_fd, log_fd, ...stdio],
      });
    } finally {
      closeSync(log_fd);
    }
    const { pid } = child;
    if (pid === undefined) {
      group.removeGroup(freezer_group);
      return new Promise((_, reject) =>
        child.once('error', (error) => reject(new Error(`${spec.name}: ${error.message}`))),
      );
    }
    freezer_group.leader = { pid, start_ticks: procStat(pid)?.start_ticks ?? 0 };
    const exited = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    const ready = this.#launched(spec, pid, exited);
    const domain = spec.domain && { domain: new XenDomain(spec.domain.uuid, this.#options.log), record };
    const entry: Entry = { spec, child, group: freezer_group, ready, ...domain, ...untouched };
    this.#entries.set(spec.name, entry);
    child.once('exit', (code, signal) => this.#ended(entry, code, signal));
    child.on('error', (error) =>
      this.#options.log('process error', { name: spec.name, error: error.message }),
    );
    child.on('message', (message, handle) => {
      try {
        sockets?.take(message, handle);
      } catch (error) {
        this.#options.log('cannot keep a socket open for a process', {
          name: spec.name,
          error: (error as Error).message,
        });
      }
    });
    return ready;
  }

  #socketsOf(name: string): HeldSockets {
    const sockets = this.#sockets.get(name) ?? new HeldSockets();
    this.#sockets.set(name, sockets);
    return sockets;
  }

  /** Resolves when the exec has succeeded. It polls, because no event reports that. */
  async #launched(spec: ProcessSpec, pid: number, exited: Promise<void>): Promise<{ readonly pid: number }> {
    let over = false;
    void exited.then(() => {
      over = true;
    });
    let waited_ms = 0;
    for (let step_ms = 1; !isLaunched(pid); step_ms = Math.min(step_ms * 2, 50)) {
      if (over) {
        const entry = this.#entries.get(spec.name);
        const how = entry?.ended ?? null;
        throw new Error(
          `${spec.name} could not be started (${how?.signal ?? `status ${how?.code ?? 'unknown'}`}): ${readTail(spec)}`,
        );
      }
      if (waited_ms > launch_timeout_ms) {
        const entry = this.#entries.get(spec.name);
        if (entry?.child.pid === pid) this.#kill(entry);
        throw new Error(`${spec.name} did not start within ${launch_timeout_ms / 1000} s`);
      }
      await sleep(timers, step_ms);
      waited_ms += step_ms;
    }
    if (spec.protected && isUntied(pid)) {
      this.killNow(spec.name);
      throw new Error(
        `${spec.name} would outlive the keeper: ${spec.argv[0]} changes its privileges, expected a program without set-user-ID, set-group-ID or file capabilities`,
      );
    }
    return { pid };
  }

  /** Sends SIGKILL, and resolves when the process and its children are gone. */
  async kill(name: string, timeout_ms: number): Promise<void> {
    const entry = this.#entries.get(name);
    if (entry === undefined) return;
    this.#kill(entry);
    let waited_ms = 0;
    for (let step_ms = 2; this.#entries.get(name) === entry; step_ms = Math.min(step_ms * 2, 100)) {
      if (waited_ms >= timeout_ms) {
        // Do not report the reason `killed-but-blocked` here. It promises that the guest runs no code, which
        // is not certain while its Xen domain has not halted.
        if (entry.domain?.halted === false)
          throw new Error(
            `the Xen domain of ${name} was not destroyed within ${timeout_ms / 1000} s, and may be running`,
          );
        const state = procStat(entry.child.pid ?? 0)?.state ?? 'gone';
        const message = `${name} still exists ${timeout_ms / 1000} s after SIGKILL (process state ${state}; D means blocked on I/O)`;
        throw withInfo(new Error(message), because('killed-but-blocked'));
      }
      await sleep(timers, step_ms);
      waited_ms += step_ms;
    }
  }

  list(): readonly KeptProcess[] {
    return [...this.#entries.values()].map((entry) => ({
      name: entry.spec.name,
      tag: entry.spec.tag,
      pid: entry.child.pid ?? 0,
      protected: entry.spec.protected,
      frozen: entry.frozen && (!entry.held || entry.paused_proven),
      held: entry.held && entry.domain?.paused !== false,
      ...(entry.spec.domain && { domain: entry.spec.domain }),
    }));
  }

  /** Lists the processes for the fencing decision. Those that were already sent SIGKILL need no decision. */
  fenceView(): readonly FenceProcess[] {
    return [...this.#entries.values()]
      .filter((entry) => !entry.dying)
      .map((entry) => ({
        name: entry.spec.name,
        protected: entry.spec.protected,
        paused_proven: entry.paused_proven,
        frozen: entry.frozen,
        held: entry.held,
        ...(entry.spec.devices && { has_devices: true }),
      }));
  }

  /** Like {@link fenceView}, without the programs of job steps, which are never paused. */
  guestView(): readonly FenceProcess[] {
    return this.fenceView().filter(({ name }) => this.#entries.get(name)?.spec.tag !== '');
  }

  /**
   * Counts protected processes for the watchdog. A killed one is unproven until the kernel shows that it is
   * gone.
   */
  guarded(): Guarded {
    const present = [...this.#entries.values()].filter(({ spec }) => spec.protected);
    const unproven = present.filter(
      (entry) => entry.dying || !entry.paused_proven || !entry.frozen || !isFullyPaused(entry),
    );
    return { present: present.length, unproven: unproven.length };
  }

  /**
   * Records whether the agent has proven the guest to be paused.
   * @param may_hold whether the agent is able to thaw held guests
   */
  setPaused(name: string, proven: boolean, may_hold = false): void {
    const entry = this.#entries.get(name);
    if (entry !== undefined) Object.assign(entry, afterProof(entry, proven, may_hold));
  }

  /**
   * Freezes a guest that the agent has not asked to freeze, because the lease is about to expire. It counts
   * as held at once, so that the agent later resumes it.
   */
  async holdUnasked(name: string): Promise<void> {
    const entry = this.#entries.get(name);
    if (entry === undefined) return;
    entry.held = true;
    entry.is_being_held = true;
    let is_drained = false;
    try {
      await whenSafeToHold(
        this.#options.run_dir,
        entry.spec,
        entry.spec.needs_drain === true,
        async (fenced_io) => {
          is_drained = true;
          entry.is_being_held = false;
          // Skip a dying process, because its name may belong to a new process by now.
          if (!entry.dying) await this.hold(name, fenced_io);
        },
      );
    } finally {
      if (!is_drained) entry.is_being_held = false;
    }
  }

  /**
   * Freezes a guest until `letGo`. Resolves, and marks it as paused, when the kernel shows that it runs no
   * code.
   */
  async hold(name: string, fenced_io = false): Promise<void> {
    const entry = this.#entries.get(name);
    if (entry === undefined) throw new Error(`${name} is not running`);
    if (entry.spec.devices) throw new Error(`${name} cannot be held, because its devices would keep running`);
    entry.held = true;
    entry.fenced_io = fenced_io;
    if (!this.freezeNow(name)) throw new Error(`${name} could not be frozen`);
    for (
      let waited_ms = 0;
      !group.isGroupFrozen(entry.group) || !isDomainPaused(entry);
      waited_ms += hold_poll_ms
    ) {
      entry.in_kernel = fenced_io && group.isGroupInKernel(entry.group);
      if (entry.in_kernel && isDomainPaused(entry)) break;
      if (waited_ms >= hold_timeout_ms)
        throw new Error(`${name} is not frozen after ${hold_timeout_ms / 1000} s`);
      await sleep(timers, hold_poll_ms);
      if (!entry.held || entry.dying) throw new Error(`${name} was unfrozen or killed in the meantime`);
    }
    entry.paused_proven = true;
  }

  /** Thaws a guest that `hold` froze. Returns false if it was not held. */
  letGo(name: string): boolean {
    const entry = this.#entries.get(name);
    if (entry === undefined || !entry.held) return false;
    if (entry.is_being_held) throw new Error(`${name} is still being paused`);
    if (!this.thawNow(name)) throw new Error(`${name} could not be unfrozen`);
    entry.held = false;
    entry.paused_proven = false;
    return true;
  }

  /** Sends SIGKILL before it returns, as fencing requires, and does not wait for the exit. */
  killNow(name: string): void {
    const entry = this.#entries.get(name);
    if (entry !== undefined) this.#kill(entry);
  }

  /** Asks the kernel to freeze the process. If the request fails, it kills the process and returns false. */
  freezeNow(name: string): boolean {
    const entry = this.#entries.get(name);
    if (entry === undefined) return false;
    try {
      group.freezeGroup(entry.group);
      if (!entry.frozen)
        this.#orKill(
          entry,
          entry.domain?.pause(() => isGroupPaused(entry)),
        );
      entry.frozen = true;
      return true;
    } catch (error) {
      this.#options.log('cannot freeze a process; killing it', { name, error: (error as Error).message });
      this.#kill(entry);
      return false;
    }
  }

  /**
   * Whether the kernel confirms the freeze. It is also true for a gone, killed or thawed process, which needs
   * no proof.
   */
  isProvenFrozen(name: string): boolean {
    const entry = this.#entries.get(name);
    return entry === undefined || entry.dying || !entry.frozen || isFullyPaused(entry);
  }

  thawNow(name: string): boolean {
    const entry = this.#entries.get(name);
    if (entry === undefined || entry.dying) return false;
    try {
      group.thawGroup(entry.group);
      this.#orKill(entry, entry.domain?.unpause());
      entry.frozen = false;
      entry.in_kernel = false;
      return true;
    } catch (error) {
      this.#options.log('cannot unfreeze a process', { name, error: (error as Error).message });
      return false;
    }
  }

  /**
   * Kills the guest if pausing or resuming its Xen domain fails, because the domain's state is then unknown.
   */
  #orKill(entry: Entry, change: Promise<void> | undefined): void {
    change?.catch((error: Error) => {
      if (entry.dying) return;
      this.#options.log('cannot pause or resume a Xen domain; destroying it', {
        name: entry.spec.name,
        error: error.message,
      });
      this.#kill(entry);
    });
  }

  #kill(entry: Entry): void {
    entry.dying = true;
    try {
      group.killGroup(entry.group);
    } catch (error) {
      this.#options.log('cannot kill a process group; killing its leader', {
        name: entry.spec.name,
        error: (error as Error).message,
      });
      entry.child.kill('SIGKILL');
    }
    if (entry.domain) entry.destroyed ??= entry.domain.destroy(() => group.isGroupGone(entry.group));
  }

  #ended(entry: Entry, code: number | null, signal: string | null): void {
    const killed = signal === 'SIGKILL' && (entry.dying ? 'keeper' : entry.child.pid);
    entry.ended = { code, signal, ...(killed && { killed }) };
    this.#kill(entry); // Children of the process may remain in its group.
    void this.#removeWhenGone(entry);
  }

  async #removeWhenGone(entry: Entry): Promise<void> {
    for (let step_ms = 1; !group.isGroupGone(entry.group) || !group.removeGroup(entry.group);) {
      await sleep(timers, step_ms);
      step_ms = Math.min(step_ms * 2, longest_poll_ms);
    }
    // The kernel may close a device later than its process ends, and only that stops the device.
    // The wait has no timeout, because reporting the exit would let the guest start elsewhere.
    for (const path of entry.spec.devices ?? []) {
      if (!(await isFileBusy(path))) continue;
      this.#options.log('waiting for a device of an ended process to be closed', {
        name: entry.spec.name,
        path,
      });
      while (await isFileBusy(path)) await sleep(timers, longest_poll_ms);
    }
    if (entry.record !== undefined) {
      await entry.destroyed;
      this.#options.domains.remove(entry.record);
    }
    this.#entries.delete(entry.spec.name);
    const { name, tag } = entry.spec;
    const how = entry.ended ?? { code: null, signal: null };
    this.#options.onExit({ name, tag, ...how, log_tail: readTail(entry.spec) });
  }
}

function isGroupPaused(entry: Entry): boolean {
  return entry.in_kernel || group.isGroupFrozen(entry.group);
}

function isDomainPaused({ domain, fenced_io }: Entry): boolean {
  return domain === undefined || (fenced_io ? domain.paused : domain.drained);
}

function isFullyPaused(entry: Entry): boolean {
  return isGroupPaused(entry) && isDomainPaused(entry);
}

/** Returns the end of a process's log, or the reason why it cannot be read. */
function readTail({ log_file, log_may_hang }: Entry['spec']): string {
  if (log_may_hang) return `(see ${log_file})`;
  try {
    const fd = openSync(log_file, 'r');
    try {
      const { size } = fstatSync(fd);
      const buffer = Buffer.alloc(Math.min(size, log_tail_bytes));
      const read = readSync(fd, buffer, 0, buffer.length, size - buffer.length);
      return buffer.toString('utf8', 0, read).trim();
    } finally {
      closeSync(fd);
    }
  } catch (error) {
    return `(no log: ${(error as Error).message})`;
  }
}
