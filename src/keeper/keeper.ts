/**
 * The keeper is the process that supervises the node's agent and the guests. It enforces the deadlines of the
 * host's lease (its permission to run protected, that is HA-managed, guests) and of the master IP (the
 * cluster's floating address). It holds (freezes) the protected guests that still run shortly before the
 * lease expires, so that a missing agent does not kill them. Shortly after the lease expires, it fences
 * (freezes or kills) every protected process, whatever the agent does, unless HA is disarmed (turned off). It
 * checks the lease before it handles any message, and must never wait for the agent.
 *
 * A guest's tag is `uuid:epoch`, which names one ownership of an instance. A release is the keeper's signed
 * promise that the guest is gone and that its tag will not start here again. It lets other nodes start the
 * instance without waiting for the failover timeout.
 */

import { dirname } from 'node:path';
import type { MasterIpDriver } from '../drivers/master-ip/types.ts';
import type { KeptProcess, ProcessSpec } from '../drivers/process/types.ts';
import { infoOf } from '../errors/error-info.ts';
import type { GuardedGuests } from '../runtime/restart-policy.ts';
import { sleep } from '../runtime/sleep.ts';
import { AgentProcess } from './agent-process.ts';
import {
  agentPatienceMs,
  type FenceLease,
  fenceAction,
  leaseIsLive,
  nextLease,
  no_lease,
} from './fence-action.ts';
import { type FenceTest, runFenceTest } from './fence-test.ts';
import { type Freezer, removeFreezer } from './freezer.ts';
import { holdAction, holdAtMs } from './hold-action.ts';
import { type KeeperFile, saveKeeperFile, withRaisedBoot } from './keeper-file.ts';
import type { KeeperInput } from './keeper-protocol.ts';
import { keeper_protocol_version, keeper_revision } from './keeper-protocol.ts';
import { MasterGuard } from './master-guard.ts';
import { parseKeeperInput } from './parse-input.ts';
import { type ProcessExit, ProcessTable } from './process-table.ts';
import { epochOf, flushDisks, isReleased, type Release, signRelease, tellRelease } from './release.ts';
import { pause_variable } from './start-guard/pause-time.ts';
import { timers } from './timers.ts';
import { Watchdog } from './watchdog.ts';
import type { WatchdogDevice } from './watchdog-device.ts';
import { DomainRecords, domainRefusal } from './xen-domain.ts';

export interface KeeperOptions {
  readonly agent_argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly run_dir: string;
  readonly file_path: string;
  readonly file: KeeperFile;
  readonly freezer: Freezer;
  readonly watchdog: WatchdogDevice | null;
  /** The result of the last watchdog test, or null unless that test reset the host in time. */
  readonly fence_test: FenceTest | null;
  readonly now_ms: () => number;
  /**
   * A shorter limit for the delay before the agent is restarted. Tests that kill the agent repeatedly set it.
   */
  readonly most_restart_delay_ms?: number;
  readonly masterIpDriver: () => Promise<Pick<MasterIpDriver, 'stop' | 'holds'>>;
  readonly log: (message: string, fields?: Record<string, unknown>) => void;
}

/**
 * The limit on exits that are queued while no agent is connected. The list in `welcome` reveals any others.
 */
const max_kept_exits = 1000;
/**
 * The longest time between checks while a deadline for fencing or for the master IP is ahead. Timers stop
 * while the host is suspended, but deadlines still pass.
 */
const guarded_poll_ms = 1000;
const idle_poll_ms = 5000;
/** A check that runs this much later than planned means that the keeper itself was stalled. */
const stalled_ms = 2000;
const agent_stop_timeout_ms = 10_000;
const end_timeout_ms = 5000;
/**
 * How long a shutdown waits for a killed guest to exit. Freeing a large guest's memory is slow, and the
 * watchdog resets the host if a protected guest remains.
 */
const last_kill_timeout_ms = 20_000;
/**
 * How long a shutdown tries to deliver its release. If this host was the leader, an election must finish
 * first.
 */
const last_release_timeout_ms = 10_000;

export class Keeper {
  readonly #options: KeeperOptions;
  readonly #table: ProcessTable;
  readonly #domains: DomainRecords;
  readonly #agent: AgentProcess;
  readonly #master: MasterGuard;
  readonly #watchdog: Watchdog;
  /**
   * Whether the agent thaws guests that the keeper holds from now on. It is false while an agent of Skein
   * 0.1.0 is connected, which never would.
   */
  #agent_thaws = true;
  /** When a lease message was last accepted. */
  #leased_ms = 0;
  /** The content of the keeper's state file, as last saved. */
  #file: KeeperFile;
  #saving: Promise<void> = Promise.resolve();
  /** The tags whose release is being written to disk. Starting a guest with such a tag is already refused. */
  readonly #releasing_tags = new Set<string>();
  #lease: FenceLease = no_lease;
  #connected = false;
  #exits: ProcessExit[] = [];
  /**
   * Maps each process whose freeze the kernel has not confirmed yet to the time at which it is killed
   * instead.
   */
  readonly #unproven = new Map<string, number>();
  #timer: NodeJS.Timeout | null = null;
  #planned_ms: number | null = null;
  /**
   * The names of protected processes that `#giveUp` has killed and that are not proven to be gone yet.
   * Processes that the table kills after an error are not included.
   */
  readonly #given_up = new Set<string>();
  /**
   * The tags of guests from `#given_up` that exited without a responsive agent. A tag is removed when its
   * release begins, even if that then fails.
   */
  readonly #gone: string[] = [];
  #is_sending_release = false;
  /** While this is false, high availability is suspended and an expired lease fences no guest. */
  #armed = true;
  #peers: { readonly node: string; readonly urls: readonly string[] } = { node: '', urls: [] };
  #ending = false;

  constructor(options: KeeperOptions) {
    this.#options = options;
    this.#file = options.file;
    this.#domains = new DomainRecords(dirname(options.file_path), options.file.boot);
    this.#table = new ProcessTable({
      freezer: options.freezer,
      run_dir: options.run_dir,
      domains: this.#domains,
      env: options.env,
      refusal: () => this.#refusal(),
      onExit: (exit) => this.#onExit(exit),
      log: options.log,
    });
    this.#watchdog = new Watchdog({
      device: options.watchdog,
      now_ms: options.now_ms,
      after: timers.after,
      lease: () => this.#lease,
      guarded: () => (this.#armed ? this.#table.guarded() : { present: 0, unproven: 0 }),
      log: options.log,
    });
    this.#master = new MasterGuard(
      {
        now_ms: options.now_ms,
        after: timers.after,
        driver: options.masterIpDriver,
        persist: (master) => this.#save((file) => ({ ...file, master })),
        onDropped: (params, error) => this.#agent.send({ type: 'master-dropped', params, error }),
        log: options.log,
      },
      options.file.master,
    );
    this.#agent = new AgentProcess({
      argv: options.agent_argv,
      // Turn off the agent's start guard (start-guard/), which pauses guests during a slow start. Only older
      // keepers need it.
      env: { ...options.env, [pause_variable]: 'never' },
      now_ms: options.now_ms,
      ...(options.most_restart_delay_ms === undefined
        ? {}
        : { most_restart_delay_ms: options.most_restart_delay_ms }),
      guests: () => this.#guestsAtRisk(),
      patienceMs: (heard_ms) => agentPatienceMs(heard_ms, this.#lease, this.#guards()),
      beforeInput: () => this.#poll(),
      onLine: (line) => this.#onLine(line),
      onGone: () => {
        this.#connected = false;
        this.#agent_thaws = true;
        this.#table.killAdopted();
        this.#master.drop();
      },
      log: options.log,
    });
  }

  start(): void {
    this.#master.drop();
    this.#agent.start();
    this.#poll();
  }

  /**
   * Restarts the agent, for example after an upgrade. Protected guests are paused if the new agent is slow to
   * start.
   */
  renewAgent(): void {
    if (this.#ending) return;
    this.#agent.renew();
    this.#poll();
  }

  /**
   * Stops the agent, removes the master IP, and kills the guests, which would die with the keeper anyway. It
   * then releases the protected guests, so that other nodes can start them at once.
   */
  async end(): Promise<void> {
    if (this.#ending) return;
    this.#ending = true;
    this.#options.log('shutting down: stopping the agent, the master IP and all guests');
    await this.#agent.stop(agent_stop_timeout_ms);
    this.#master.drop();
    await Promise.race([this.#master.idle(), sleep(timers, end_timeout_ms)]);
    this.#master.close();
    const left = this.#table.list();
    await Promise.all(
      left.map((process) =>
        this.#table
          .kill(process.name, last_kill_timeout_ms)
          .catch((error: Error) => this.#options.log('cannot stop a process', { error: error.message })),
      ),
    );
    // This stops the watchdog, unless a protected process has survived. In that case the watchdog resets the
    // host.
    this.#watchdog.tend();
    const guarded = left.filter(isGuardedGuest).map(({ tag }) => tag);
    if (guarded.length > 0 && this.#peers.urls.length > 0)
      await this.#sendRelease(guarded, last_release_timeout_ms).catch((error: Error) =>
        this.#notReleased(error),
      );
    if (this.#timer !== null) clearTimeout(this.#timer);
    for (let left = 20; !removeFreezer(this.#options.freezer); left -= 1) {
      if (left === 0) {
        this.#options.log('a control group is still busy', { base: this.#options.freezer.base });
        break;
      }
      await sleep(timers, 25);
    }
  }

  #guards(): boolean {
    return this.#armed && this.#table.list().some(isGuardedGuest);
  }

  #guestsAtRisk(): GuardedGuests {
    if (!this.#guards()) return 'none';
    return this.#options.now_ms() < holdAtMs(this.#lease, this.#leased_ms) ? 'running' : 'paused';
  }

  #refusal(): string {
    if (this.#ending) return 'the keeper is shutting down';
    const now_ms = this.#options.now_ms();
    if (leaseIsLive(now_ms, this.#lease)) return '';
    if (this.#lease.deadline_ms === 0)
      return 'this host has no lease yet, so it cannot start HA-managed instances';
    return `this host's lease ran out ${((now_ms - this.#lease.deadline_ms) / 1000).toFixed(1)} s ago, so it cannot start HA-managed instances`;
  }

  /** Does everything that is due, and schedules the next check. All signals are sent before it returns. */
  #poll(): void {
    const now_ms = this.#options.now_ms();
    const actions = fenceAction(now_ms, this.#lease, this.#armed ? this.#table.fenceView() : []);
    for (const name of actions.kill) this.#giveUp(name);
    const frozen = actions.freeze.filter((name) => this.#table.freezeNow(name));
    for (const name of frozen) this.#unproven.set(name, now_ms + this.#lease.guard_slack_ms / 4);
    const killed = [
      ...actions.kill,
      ...actions.freeze.filter((name) => !frozen.includes(name)),
      ...this.#killUnproven(now_ms),
    ];
    const thawed = actions.thaw.filter((name) => this.#table.thawNow(name));
    if (frozen.length + killed.length > 0) {
      this.#options.log('lease ran out', { frozen, killed, deadline_ms: this.#lease.deadline_ms, now_ms });
      this.#agent.send({ type: 'fenced', frozen, killed });
    }
    if (thawed.length > 0) {
      this.#options.log('lease renewed; guests unfrozen', { thawed });
      this.#agent.send({ type: 'thawed', names: thawed });
    }
    const hold_ms = this.#holdGuests(now_ms);
    this.#watchdog.tend();
    this.#master.check();
    if (this.#planned_ms !== null && now_ms > this.#planned_ms + stalled_ms) {
      this.#options.log('the keeper was stalled', { late_ms: now_ms - this.#planned_ms });
      this.#agent.restartTimeout();
    }
    this.#agent.check();
    this.#schedulePoll(now_ms, hold_ms ?? actions.next_ms);
  }

  /**
   * Freezes the protected guests that still run shortly before the lease expires, so that they are not
   * killed. Returns the time of the next check, which is before fencing is due, or null if none is needed.
   */
  #holdGuests(now_ms: number): number | null {
    if (!this.#armed || !this.#agent_thaws) return null;
    const hold_at_ms = holdAtMs(this.#lease, this.#leased_ms);
    const { hold, next_ms } = holdAction(now_ms, hold_at_ms, this.#table.guestView());
    if (hold.length > 0) this.#options.log('the lease was not renewed; pausing guests', { guests: hold });
    for (const name of hold)
      this.#table
        .holdUnasked(name)
        .catch((error: Error) => this.#options.log('cannot pause a guest', { name, error: error.message }));
    return next_ms;
  }

  async #setArmed(armed: boolean): Promise<null> {
    if (armed && this.#table.guarded().present > 0) this.#watchdog.begin();
    this.#armed = armed;
    this.#poll();
    return null;
  }

  #giveUp(name: string): void {
    this.#given_up.add(name);
    this.#table.killNow(name);
  }

  /**
   * Saves the release of these tags to disk and returns it. Tags that were started again meanwhile are left
   * out.
   */
  async #release(tags: readonly string[]): Promise<Release> {
    const present = new Set(this.#table.list().map(({ tag }) => tag));
    const over = tags.filter((tag) => !present.has(tag));
    const gone = over.map(epochOf).filter((found) => found !== null);
    for (const tag of over) this.#releasing_tags.add(tag);
    try {
      await this.#save((file) => {
        const released = { ...file.released };
        for (const { uuid, epoch } of gone) released[uuid] = Math.max(epoch, released[uuid] ?? 0);
        return { ...file, released };
      });
    } finally {
      for (const tag of over) this.#releasing_tags.delete(tag);
    }
    // Without this message, an agent that recovers from a hang would keep trying to start the released
    // epochs.
    this.#agent.send({ type: 'released', released: this.#file.released ?? {} });
    return { node: this.#peers.node, boot: this.#file.boot, epochs: gone };
  }

  /** Releases the fenced guests that exited while no responsive agent could report it. */
  async #releaseGone(): Promise<void> {
    if (this.#is_sending_release || this.#peers.node === '') return;
    this.#is_sending_release = true;
    try {
      while (this.#gone.length > 0) {
        await this.#sendRelease(this.#gone.splice(0));
      }
    } catch (error) {
      this.#notReleased(error as Error);
    } finally {
      this.#is_sending_release = false;
    }
  }

  /**
   * Sends a release to the other nodes.
   * @throws Error if the guests' writes cannot be flushed, or the release cannot be saved or signed
   */
  async #sendRelease(tags: readonly string[], timeout_ms?: number): Promise<void> {
    await flushDisks();
    const signed = await signRelease(dirname(this.#options.file_path), await this.#release(tags));
    this.#options.log('guests stopped and their release signed', { tags });
    const told = await tellRelease(signed, this.#peers.urls, timeout_ms);
    this.#options.log(told ? 'released' : 'no other node accepted the release', { tags });
  }

  /** Logs a failed release. The other nodes then wait for the failover timeout. */
  #notReleased(error: Error): void {
    this.#options.log('cannot release the guests; their failover waits for the timeout', {
      error: error.message,
    });
  }

  #killUnproven(now_ms: number): readonly string[] {
    const killed: string[] = [];
    for (const [name, until_ms] of this.#unproven) {
      if (this.#table.isProvenFrozen(name)) this.#unproven.delete(name);
      else if (now_ms >= until_ms) {
        this.#unproven.delete(name);
        this.#giveUp(name);
        killed.push(name);
      }
    }
    return killed;
  }

  #schedulePoll(now_ms: number, fence_ms: number | null): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    const master_ms = this.#master.nextMs();
    const due = [fence_ms, master_ms, this.#agent.hungAtMs(), ...this.#unproven.values()].filter(
      (ms) => ms !== null,
    );
    if (due.length === 0) {
      this.#timer = null;
      this.#planned_ms = null;
      return;
    }
    const longest_ms = fence_ms !== null || master_ms !== null ? guarded_poll_ms : idle_poll_ms;
    const wait_ms = Math.max(1, Math.min(longest_ms, Math.min(...due) - now_ms));
    this.#planned_ms = now_ms + wait_ms;
    this.#timer = setTimeout(() => this.#poll(), wait_ms);
  }

  #onLine(line: Record<string, unknown>): void {
    const parsed = parseKeeperInput(line);
    if (!parsed.ok) {
      this.#options.log('ignoring an invalid message from the agent', { error: parsed.error });
      if (parsed.id !== null) this.#reply(parsed.id, Promise.reject(new Error(parsed.error)));
      return;
    }
    this.#serve(parsed.input);
    // These messages need a new check at once. The lease was already checked before the message was read.
    if (['lease', 'master', 'spawn', 'adopt', 'paused'].includes(parsed.input.type)) this.#poll();
  }

  #serve(input: KeeperInput): void {
    switch (input.type) {
      case 'hello':
        this.#agent_thaws = input.thaws === true;
        this.#hello(input.v);
        return;
      case 'lease': {
        const next = nextLease(this.#options.now_ms(), this.#lease, input);
        if (next === this.#lease && input.deadline_ms !== this.#lease.deadline_ms) {
          this.#options.log('ignoring a lease update', {
            deadline_ms: input.deadline_ms,
            held_ms: this.#lease.deadline_ms,
          });
        }
        if (next !== this.#lease) this.#leased_ms = this.#options.now_ms();
        this.#agent.noteLease();
        this.#lease = next;
        return;
      }
      case 'master':
        this.#master.set(input.deadline_ms, input.params);
        return;
      case 'spawn':
        this.#reply(input.id, this.#spawn(input.spec));
        return;
      case 'adopt':
        this.#reply(input.id, this.#adopt(input.pid));
        return;
      case 'kill':
        this.#reply(
          input.id,
          this.#table.kill(input.name, input.timeout_ms).then(() => null),
        );
        return;
      case 'list':
        this.#reply(input.id, Promise.resolve(this.#table.list()));
        return;
      case 'sync':
        this.#reply(
          input.id,
          this.#master.settled().then(() => null),
        );
        return;
      case 'paused':
        this.#table.setPaused(input.name, input.proven, this.#agent_thaws);
        return;
      case 'hold':
        this.#reply(
          input.id,
          this.#table.hold(input.name, input.fenced_io).then(() => null),
        );
        return;
      case 'let-go':
        this.#reply(input.id, this.#letGo(input.name));
        return;
      case 'arm':
        this.#reply(input.id, this.#setArmed(input.armed));
        return;
      case 'peers':
        this.#peers = input;
        return;
      case 'raise-boot':
        this.#reply(input.id, this.#raiseBoot(input.above));
        return;
      case 'fence-test':
        this.#reply(
          input.id,
          runFenceTest({
            watchdog: this.#watchdog,
            data_dir: dirname(this.#options.file_path),
            boot: this.#file.boot,
            now_ms: this.#options.now_ms,
          }).then(() => null),
        );
        return;
      case 'beat':
        return;
    }
  }

  #hello(version: number): void {
    if (version !== keeper_protocol_version) {
      this.#options.log('agent uses a different protocol version', {
        agent: version,
        keeper: keeper_protocol_version,
      });
    }
    this.#agent.send({
      type: 'welcome',
      v: keeper_protocol_version,
      revision: keeper_revision,
      domains: true,
      devices: true,
      boot: this.#file.boot,
      boot_id: this.#file.boot_id,
      processes: this.#table.list(),
      armed: this.#armed,
      released: this.#file.released ?? {},
      watchdog: this.#watchdog.facts,
      fence_test: this.#options.fence_test,
    });
    this.#connected = true;
    for (const exit of this.#exits) this.#agent.send({ type: 'exit', ...exit });
    this.#exits = [];
  }

  async #spawn(spec: ProcessSpec): Promise<{ readonly pid: number }> {
    if (this.#ending) throw new Error('the keeper is shutting down');
    if (this.#releasing_tags.has(spec.tag) || isReleased(this.#file.released ?? {}, spec.tag))
      throw new Error(`cannot start ${spec.name}: this host has already released ${spec.tag} for failover`);
    const refusal = spec.protected && spec.domain ? domainRefusal(this.#watchdog.facts) : '';
    if (refusal !== '') throw new Error(`cannot start ${spec.name}: ${refusal}`);
    if (spec.protected && this.#armed) this.#watchdog.begin();
    return this.#table.spawn(spec);
  }

  async #raiseBoot(above: number): Promise<null> {
    await this.#save((file) => withRaisedBoot(file, above, this.#table.list()));
    this.#domains.setBoot(this.#file.boot);
    return null;
  }

  async #adopt(pid: number): Promise<null> {
    if (this.#armed) this.#watchdog.begin();
    this.#table.adopt(pid);
    return null;
  }

  async #letGo(name: string): Promise<boolean> {
    const refusal = this.#refusal();
    if (refusal !== '') throw new Error(`${name} stays frozen: ${refusal}`);
    return this.#table.letGo(name);
  }

  #reply(id: number, outcome: Promise<unknown>): void {
    const send = this.#agent.replySender();
    outcome.then(
      (value) => send({ type: 'reply', id, ok: true, value, error: '' }),
      (error: Error) =>
        send({ type: 'reply', id, ok: false, value: null, error: error.message, info: infoOf(error) }),
    );
  }

  #onExit(exit: ProcessExit): void {
    this.#unproven.delete(exit.name);
    this.#watchdog.tend();
    if (this.#given_up.delete(exit.name) && exit.tag !== '' && this.#agent.isQuiet()) {
      this.#gone.push(exit.tag);
      void this.#releaseGone();
    }
    if (this.#connected) {
      this.#agent.send({ type: 'exit', ...exit });
      return;
    }
    this.#exits.push(exit);
    if (this.#exits.length > max_kept_exits) this.#exits.shift();
  }

  /** Changes the state file, and resolves when the change is on disk. Changes are written one at a time. */
  #save(change: (file: KeeperFile) => KeeperFile): Promise<void> {
    const saved = this.#saving.then(async () => {
      const file = change(this.#file);
      await saveKeeperFile(this.#options.file_path, file);
      this.#file = file;
    });
    this.#saving = saved.catch(() => undefined); // The caller gets the error through `saved`.
    return saved;
  }
}

/**
 * Whether the process is a protected guest. That excludes the protected programs of jobs, which have no tag.
 * They have no epoch to release, and die with their agent, so a quick restart of the agent does not help
 * them.
 */
function isGuardedGuest(process: KeptProcess): boolean {
  return process.protected && process.tag !== '';
}
