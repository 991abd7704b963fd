/**
 * The keeper of a simulated host, which supervises the agent and the guests, and stops HA-managed guests when
 * the host's lease expires. It runs the real decision logic (fencing, watchdog, restart policy, master IP) on
 * simulated processes, and talks to the agent through a simulated pipe with delays. To "hold" a guest is to
 * freeze it until the agent lets it continue. To "release" a guest is to give it up for failover after it has
 * exited.
 *
 * It behaves like src/keeper/keeper.ts: fencing deadlines are checked before each message is handled, the
 * guests and the agent die with the keeper, and the next keeper first removes the master IP.
 */

import { hasFencedIo } from '../../../src/drivers/hypervisor/kvm/disks/needs-drain.ts';
import type { GuestSpec } from '../../../src/drivers/hypervisor/types.ts';
import type { MasterIpParams } from '../../../src/drivers/master-ip/types.ts';
import type { KeptProcess, ProcessSpec } from '../../../src/drivers/process/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import { because, infoOf } from '../../../src/errors/error-info.ts';
import { agent_start_timeout_ms, quiet_ms } from '../../../src/keeper/agent-process.ts';
import {
  afterProof,
  agentPatienceMs,
  type FenceLease,
  type FenceProcess,
  fenceAction,
  leaseIsLive,
  nextLease,
  no_lease,
} from '../../../src/keeper/fence-action.ts';
import { asProof, type FenceTest, timeReset } from '../../../src/keeper/fence-test.ts';
import { holdAction, holdAtMs } from '../../../src/keeper/hold-action.ts';
import type { KeeperClient } from '../../../src/keeper/keeper-client.ts';
import { withRaisedBoot } from '../../../src/keeper/keeper-file.ts';
import { MasterGuard } from '../../../src/keeper/master-guard.ts';
import { epochOf, isReleased, type Release } from '../../../src/keeper/release.ts';
import { type Guarded, Watchdog } from '../../../src/keeper/watchdog.ts';
import {
  fatal_status,
  type GuardedGuests,
  initial_restart,
  max_delay_ms,
  nextRestart,
  type RestartState,
  stable_ms,
} from '../../../src/runtime/restart-policy.ts';
import type { Knobs } from '../../kit/knobs.ts';
import { HoldOracle } from '../oracles/holds.ts';
import type { World } from '../world.ts';
import type { Kernel, SimGuest } from './kernel.ts';
import type { SimMasterIp } from './master-ip.ts';
import type { SimProcess } from './sim-process.ts';
import type { SimWatchdog } from './sim-watchdog.ts';

export interface KeeperFile {
  boot: number;
  boot_id: string;
  /**
   * By instance UUID, the highest epoch that the keeper has released in this boot. An epoch numbers the
   * assignments of an instance to a node, and a released one is never started again.
   */
  released: Record<string, number>;
  master: MasterIpParams | null;
  fence_test: FenceTest | null;
}

export interface KeeperDeps {
  readonly world: World;
  readonly host: string;
  readonly knobs: Knobs;
  readonly proc: SimProcess;
  readonly kernel: Kernel;
  readonly file: KeeperFile;
  readonly master_ip: SimMasterIp;
  readonly watchdog: SimWatchdog | null;
  startAgent(): void;
  /** Sends SIGKILL to the agent. */
  killAgent(): void;
  /**
   * Returns whether this host's state says that the guest should run here, and no job that might stop it is
   * in progress.
   */
  isWanted(guest: GuestSpec): boolean;
}

type ExitHandler = Parameters<KeeperClient['onExit']>[0];
type Exit = Parameters<ExitHandler>[0];

/** One agent's end of the pipe, as the keeper sees it. */
interface Connection {
  readonly agent: SimProcess;
  readonly handlers: {
    exit: ExitHandler[];
    fenced: ((fenced: { frozen: readonly string[]; killed: readonly string[] }) => void)[];
    thawed: ((names: readonly string[]) => void)[];
    dropped: ((params: MasterIpParams, error: string) => void)[];
  };
  readonly early: Exit[];
}

const guarded_look_ms = 1000;
const idle_look_ms = 5000;
const stalled_ms = 2000;
const beat_ms = 1000;
const farewell_timeout_ms = 10_000;
/**
 * The run fails after this many consecutive fatal exits of the agent. No fault lasts that long, except those
 * that keep the agent away on purpose.
 */
const max_fatal_in_a_row = 5;

export class SimKeeper {
  readonly #deps: KeeperDeps;
  readonly #master: MasterGuard;
  readonly #watchdog: Watchdog;
  readonly #fence_test: FenceTest | null;
  readonly #hold_oracle: HoldOracle;
  #leased_ms = 0;
  #agent_has_had_lease = false;
  #fatal_in_a_row = 0;
  #cancel_restart: (() => void) | null = null;
  #lease: FenceLease = no_lease;
  #restart: RestartState = initial_restart;
  #connection: Connection | null = null;
  #started_ms = 0;
  #last_message_ms: number | null = null;
  #agent_runs = false;
  #planned_ms: number | null = null;
  #cancel: () => void = () => undefined;
  /**
   * As in the real keeper: the names of the guests that are being killed for the lease, and the tags of those
   * that have exited and are still to be reported.
   */
  readonly #given_up = new Set<string>();
  #gone: string[] = [];
  #telling = false;
  #armed = true;
  #ending = false;
  /** The UUID of the node, or '' until the agent has sent it. */
  #node = '';
  #to_keeper_ms = 0;
  #to_agent_ms = 0;

  constructor(deps: KeeperDeps) {
    this.#deps = deps;
    const { proc, kernel, file, world } = deps;
    this.#hold_oracle = new HoldOracle(deps.host, (what) => world.fail(what));
    this.#master = new MasterGuard(
      {
        now_ms: () => proc.now_ms(),
        after: (delay_ms, fn) => proc.after(delay_ms, fn),
        driver: async () => deps.master_ip.of(proc),
        persist: async (master) => {
          file.master = master;
        },
        onDropped: (params, error) => {
          world.marks.hit('keeper dropped the address');
          this.#sendToAgent((to) => {
            for (const handler of to.handlers.dropped) handler(params, error);
          });
        },
        log: (message) => this.#note(message),
      },
      file.master,
    );
    this.#watchdog = new Watchdog({
      device: deps.watchdog,
      now_ms: () => proc.now_ms(),
      after: (delay_ms, fn) => proc.after(delay_ms, fn),
      lease: () => this.#lease,
      guarded: () => (this.#armed ? this.#guarded() : { present: 0, unproven: 0 }),
      log: (message) => this.#note(message),
    });
    this.#fence_test = file.fence_test && asProof(file.fence_test, file.boot);
    kernel.onProgramExit = () => proc.deliver(() => this.#watchdog.tend());
    kernel.onExit = (guest, signal, code) => proc.deliver(() => this.#exited(guest, signal, code));
  }

  start(): void {
    const { proc, kernel, watchdog } = this.#deps;
    // As in main.ts, a watchdog that a dead keeper left running is stopped only if none of its guests is
    // left.
    if (kernel.guests.size === 0) proc.deliver(() => watchdog?.stop());
    this.#master.drop();
    this.#spawnAgent();
    this.#look();
  }

  /**
   * Called before a fault kills or freezes the keeper. If it has HA-managed guests, a watchdog reset is then
   * legitimate.
   */
  struck(): void {
    this.#hold_oracle.excuse();
    if (this.#armed && this.#guarded().present > 0) this.#deps.watchdog?.excuse();
  }

  /**
   * Resets the restart delay, and starts an agent at once if one is waiting to be restarted. It corresponds
   * to Keeper.renewAgent, but does not signal the agent.
   */
  reload(): void {
    this.#restart = initial_restart;
    if (this.#cancel_restart === null) return;
    this.#cancel_restart();
    this.#spawnAgent();
  }

  /** Ends the keeper. Messages that are still in the pipe are lost. */
  end(): void {
    this.#master.close();
    this.#cancel();
  }

  /**
   * Corresponds to Keeper.end in a clean shutdown of the host: kills the agent and the guests, and reports
   * the released guests to another host.
   */
  async shutDown(): Promise<void> {
    const { host, kernel, proc, world } = this.#deps;
    this.#ending = true;
    this.#deps.killAgent();
    const pause = (ms: number) => new Promise<void>((resolve) => void proc.after(ms, resolve));
    const left = [...kernel.guests.values()];
    for (const guest of left) this.#kill(guest);
    // The real keeper stops waiting for a guest with frozen writes, and does not release it.
    const give_up_ms = proc.now_ms() + 20_000;
    while (left.some(({ gone, stuck }) => !gone && (!stuck || proc.now_ms() < give_up_ms))) await pause(2);
    const guarded = left.filter(({ spec }) => spec.protected).map(({ spec }) => spec.tag);
    if (guarded.length === 0 || this.#node === '') return;
    const release = this.#release(guarded);
    for (const until_ms = proc.now_ms() + farewell_timeout_ms; proc.now_ms() < until_ms; await pause(200)) {
      if (!(await world.takeRelease(host, release))) continue;
      world.marks.hit('keeper released');
      return;
    }
  }

  /**
   * Handles the exit of the agent's process.
   * @param is_injected Whether an injected fault has chosen the exit status.
   */
  agentEnded(code: number | null, is_injected = false): void {
    const { proc } = this.#deps;
    this.#connection = null;
    this.#agent_runs = false;
    proc.deliver(() => {
      this.#master.drop();
      this.#watchdog.tend();
      if (this.#ending) return;
      const lived_ms = proc.now_ms() - this.#started_ms;
      const decision = nextRestart(this.#restart, code, lived_ms, max_delay_ms, this.#guestsAtRisk());
      this.#restart = decision.state;
      if (decision.allows_failover) this.#deps.world.marks.hit('keeper waited for a failover');
      if (!is_injected)
        this.#fatal_in_a_row =
          code !== fatal_status ? 0 : lived_ms >= stable_ms ? 1 : this.#fatal_in_a_row + 1;
      if (this.#fatal_in_a_row >= max_fatal_in_a_row)
        this.#deps.world.fail(`${this.#deps.host}: the agent keeps ending with fatal failures`);
      this.#cancel_restart = proc.after(decision.wait_ms, () => this.#spawnAgent());
    });
  }

  /** Connects a new agent. Returns its end of the pipe once the keeper has answered its greeting. */
  async connect(agent: SimProcess): Promise<KeeperClient> {
    const { file, kernel } = this.#deps;
    const connection: Connection = {
      agent,
      handlers: { exit: [], fenced: [], thawed: [], dropped: [] },
      early: [],
    };
    this.#connection = connection;
    const request = <T>(serve: () => T | Promise<T>) => this.#request(connection, serve);
    const send = (serve: () => void) => this.#send(connection, serve);
    const welcome = await request(() => ({
      boot: file.boot,
      processes: this.#list(),
      armed: this.#armed,
    }));
    const beat = () => {
      send(() => undefined);
      agent.after(beat_ms, beat);
    };
    beat();
    const client: KeeperClient = {
      boot: welcome.boot,
      boot_id: file.boot_id,
      fences_devices: !this.#deps.world.habits.old_keepers,
      watchdog: this.#watchdog.facts,
      fence_test: this.#fence_test,
      // The agent shares this object instead of getting delayed messages. That is safe because its epochs
      // only ever grow.
      released: file.released,
      armed: welcome.armed,
      setArmed: (armed) =>
        request(() => {
          if (armed && this.#guarded().present > 0) this.#watchdog.begin();
          if (armed && !this.#armed) this.#hold_oracle.excuse();
          this.#armed = armed;
        }),
      // This message is delivered at once, because a delay would make no difference.
      setPeers: (node) => {
        this.#node = node;
      },
      raiseBoot: (above) =>
        request(() => void Object.assign(file, withRaisedBoot(file, above, this.#list()))),
      fenceTest: () => request(() => this.#testFence()),
      processes_at_start: welcome.processes,
      spawn: (spec) => request(() => this.#spawn(spec, guestOf(spec))),
      adopt: (pid) => request(() => this.#adopt(pid)),
      async kill(name, timeout_ms) {
        await request(
          () =>
            new Promise<void>((resolve, reject) => {
              const guest = kernel.guests.get(name);
              if (guest === undefined) return resolve();
              keeperKill(guest);
              const until_ms = keeper.now_ms() + timeout_ms;
              const look = (): void => {
                if (guest.gone) resolve();
                else if (!guest.stuck) keeper.after(2, look);
                else if (keeper.now_ms() < until_ms) keeper.after(50, look);
                else
                  reject(
                    new DriverError(
                      'failed',
                      `${name} still exists ${timeout_ms / 1000} s after SIGKILL`,
                      '',
                      because('killed-but-blocked'),
                    ),
                  );
              };
              look();
            }),
        );
      },
      list: () => request(() => this.#list()),
      onExit(handler) {
        connection.handlers.exit.push(handler);
        for (const exit of connection.early.splice(0)) handler(exit);
      },
      setLease: (deadline_ms, guard_slack_ms, reset) =>
        send(() => {
          this.#deps.world.watcher.leases.leased(this.#deps.host, deadline_ms);
          const next = nextLease(keeper.now_ms(), this.#lease, { deadline_ms, guard_slack_ms, reset });
          if (next !== this.#lease) this.#leased_ms = keeper.now_ms();
          this.#lease = next;
          this.#agent_has_had_lease = true;
          this.#hold_oracle.leased();
        }),
      async setMaster(deadline_ms, params) {
        send(() => master.set(deadline_ms, params));
        await request(() => master.settled());
      },
      extendMaster: (deadline_ms, params) => send(() => master.set(deadline_ms, params)),
      setPaused: (name, proven) =>
        request(() => {
          const guest = kernel.guests.get(name);
          if (guest !== undefined)
            Object.assign(guest, afterProof(guest, proven, !this.#deps.world.habits.old_keepers));
        }),
      hold: (name, fenced_io) =>
        request(() => {
          const guest = kernel.guests.get(name);
          if (guest === undefined) throw new DriverError('failed', `${name} does not run`);
          if (!this.#hold(guest, fenced_io)) throw new DriverError('failed', `${name} is not frozen`);
        }),
      letGo: (name) =>
        request(() => {
          const guest = kernel.guests.get(name);
          if (!leaseIsLive(keeper.now_ms(), this.#lease))
            throw new DriverError('failed', `${name} is held: this host has no live lease`);
          if (guest?.held !== true) return false;
          guest.held = false;
          guest.paused_proven = false;
          kernel.setFrozen(guest, false);
          this.#deps.world.marks.hit('keeper let a guest go on');
          return true;
        }),
      onFenced: (handler) => void connection.handlers.fenced.push(handler),
      onThawed: (handler) => void connection.handlers.thawed.push(handler),
      onMasterDropped: (handler) => void connection.handlers.dropped.push(handler),
      // In the simulation an agent dies with its keeper, so this handler would never run.
      onClosed: () => undefined,
      close: () => undefined,
    };
    const keeper = this.#deps.proc;
    const master = this.#master;
    const keeperKill = (guest: SimGuest) => {
      if (!leaseIsLive(keeper.now_ms(), this.#lease) && this.#deps.isWanted(guest.guest)) {
        this.#hold_oracle.killedByAgent(guest);
        // Such a guest is never paused first, so this is the first harm that it suffers.
        if (guest.guest.devices !== undefined && guest.spec.protected && guest.running && !guest.dying)
          this.#deps.world.watcher.harmed(kernel.host, guest.guest.name, 'killed');
      }
      this.#kill(guest);
    };
    return client;
  }

  #spawnAgent(): void {
    const { proc } = this.#deps;
    this.#started_ms = proc.now_ms();
    this.#last_message_ms = null;
    this.#cancel_restart = null;
    this.#agent_has_had_lease = false;
    this.#agent_runs = true;
    this.#deps.startAgent();
    this.#look();
  }

  #list(): readonly KeptProcess[] {
    return [...this.#deps.kernel.guests.values()].map(({ spec, pid, frozen, held }) => ({
      name: spec.name,
      tag: spec.tag,
      pid,
      protected: spec.protected,
      frozen,
      held,
    }));
  }

  #spawn(spec: ProcessSpec, guest: GuestSpec): { readonly pid: number } {
    const { kernel, proc, world } = this.#deps;
    const present = kernel.guests.get(spec.name);
    if (present !== undefined) {
      if (present.spec.tag === spec.tag && !present.dying) return { pid: present.pid };
      throw new DriverError('failed', `${spec.name} runs or is still ending with tag ${present.spec.tag}`);
    }
    if (isReleased(this.#deps.file.released, spec.tag)) {
      world.marks.hit('keeper refused what it had released');
      throw new DriverError('failed', `this host has released ${spec.tag} for good`);
    }
    if (spec.protected && !leaseIsLive(proc.now_ms(), this.#lease)) {
      world.marks.hit('keeper refused a start');
      throw new DriverError('failed', 'this host has no live lease: nothing protected may be started');
    }
    if (spec.protected && this.#armed) this.#watchdog.begin();
    return { pid: kernel.spawn(spec, guest).pid };
  }

  #adopt(pid: number): void {
    const { kernel, proc } = this.#deps;
    const program = kernel.programs.get(pid);
    if (program === undefined || !leaseIsLive(proc.now_ms(), this.#lease))
      throw new DriverError('failed', `process ${pid} is gone, or this host has no live lease`);
    if (this.#armed) this.#watchdog.begin();
    program.adopted = true;
  }

  /**
   * Counts the processes for which the watchdog must reset the host if the keeper hangs, like
   * ProcessTable.guarded.
   */
  #guarded(): Guarded {
    const { guests, programs } = this.#deps.kernel;
    let present = 0;
    let still = 0;
    for (const { adopted } of programs.values()) if (adopted) present += 1;
    for (const { spec, dying, paused_proven, frozen } of guests.values()) {
      if (!spec.protected) continue;
      present += 1;
      if (!dying && paused_proven && frozen) still += 1;
    }
    return { present, unproven: present - still };
  }

  #testFence(): Promise<never> {
    const { proc, file, watchdog } = this.#deps;
    const outcome = timeReset(
      { watchdog: this.#watchdog, boot: file.boot, now_ms: () => proc.now_ms() },
      (ms) => proc.sleep(ms),
      (test) => {
        file.fence_test = test;
      },
    );
    watchdog?.excuse();
    return outcome;
  }

  /**
   * Kills the OS scripts that the agent has registered with the keeper, if the lease has expired. Returns the
   * time of the next check, or null.
   */
  #fencePrograms(now_ms: number): number | null {
    const { programs } = this.#deps.kernel;
    if (!this.#armed || programs.size === 0) return null;
    const running = { paused_proven: false, frozen: false, held: false };
    const view = [...programs].map(([pid, { adopted }]) => ({
      name: String(pid),
      protected: adopted,
      ...running,
    }));
    const { kill, next_ms } = fenceAction(now_ms, this.#lease, view);
    for (const name of kill) {
      this.#note(`lease ran out: killed step/${name}`);
      this.#deps.world.marks.hit('keeper killed');
      programs.delete(Number(name));
    }
    return next_ms;
  }

  #kill(guest: SimGuest): void {
    this.#deps.kernel.kill(guest, this.#deps.knobs.range(0.5, 20));
  }

  /** Freezes a guest until the agent lets it continue. Returns whether it is proven to be frozen. */
  #hold(guest: SimGuest, fenced_io = false): boolean {
    const { kernel, world } = this.#deps;
    // A frozen process does not stop its devices.
    if (guest.spec.devices !== undefined) return false;
    guest.held = true;
    const resists = !guest.frozen && kernel.blocks_freezes;
    if (!resists) kernel.setFrozen(guest, true);
    // A thread that waits for storage keeps its cgroup from reporting that it is frozen.
    const waits = !fenced_io && (world.drbd.stalls(guest) || world.mirrors.stalled.hangs(guest));
    this.#hold_oracle.triedToHold(guest, !resists && !waits);
    if (resists || waits) return false;
    guest.paused_proven = true;
    // A guest that is already dead cannot be harmed, so it is not reported to the simulator's checks as
    // paused.
    if (guest.stuck && world.mirrors.stalled.hangs(guest)) return true;
    world.marks.hit('keeper held a guest');
    world.watcher.harmed(kernel.host, guest.guest.name, 'paused');
    return true;
  }

  /**
   * Holds the guests whose lease is about to end, like Keeper.#holdGuests. Returns the time of the next
   * check.
   */
  #holdGuests(now_ms: number): number | null {
    if (!this.#armed || this.#deps.world.habits.old_keepers) return null;
    const { hold, next_ms } = holdAction(now_ms, holdAtMs(this.#lease, this.#leased_ms), this.#fenceView());
    for (const name of hold) {
      const guest = this.#deps.kernel.guests.get(name)!;
      this.#hold(guest, hasFencedIo(guest.guest));
    }
    return next_ms;
  }

  /** Returns whether there are HA-managed guests and whether they still run, like Keeper.#guestsAtRisk. */
  #guestsAtRisk(): GuardedGuests {
    if (!this.#guards()) return 'none';
    return this.#deps.proc.now_ms() < holdAtMs(this.#lease, this.#leased_ms) ? 'running' : 'paused';
  }

  #fenceView(): readonly FenceProcess[] {
    return [...this.#deps.kernel.guests.values()]
      .filter((guest) => !guest.dying)
      .map(({ spec, paused_proven, frozen, held }) => ({
        name: spec.name,
        protected: spec.protected,
        paused_proven,
        frozen,
        held,
        ...(spec.devices && { has_devices: true }),
      }));
  }

  #giveUp(guest: SimGuest): void {
    if (!this.#deps.world.habits.old_keepers) this.#hold_oracle.killedByKeeper(guest);
    this.#given_up.add(guest.spec.name);
    this.#kill(guest);
  }

  /**
   * Records the epochs of exited guests as released, and returns the report for other hosts, like
   * Keeper.#release.
   */
  #release(tags: readonly string[]): Release {
    const { file, kernel } = this.#deps;
    const present = new Set([...kernel.guests.values()].map(({ spec }) => spec.tag));
    const epochs = tags
      .filter((tag) => !present.has(tag))
      .map(epochOf)
      .filter((found) => found !== null);
    for (const { uuid, epoch } of epochs) file.released[uuid] = Math.max(epoch, file.released[uuid] ?? 0);
    return { node: this.#node, boot: file.boot, epochs };
  }

  /**
   * Corresponds to Keeper.#releaseGone: waits for the disk flush, records the release, and reports it until
   * another host accepts it.
   */
  async #tellGone(): Promise<void> {
    const { proc, world, host, knobs } = this.#deps;
    if (this.#telling || this.#node === '') return;
    this.#telling = true;
    while (this.#gone.length > 0) {
      const tags = this.#gone.splice(0);
      const pause = (ms: number) => new Promise<void>((resolve) => void proc.after(ms, resolve));
      await pause(knobs.range(1, 50));
      const release = this.#release(tags);
      for (
        let wait_ms = 200;
        !(await world.takeRelease(host, release));
        wait_ms = Math.min(5_000, 2 * wait_ms)
      )
        await pause(wait_ms);
      world.marks.hit('keeper released');
    }
    this.#telling = false;
  }

  #exited(guest: SimGuest, signal: string | null, code: number | null): void {
    this.#watchdog.tend();
    const quiet =
      this.#connection === null || this.#deps.proc.now_ms() - (this.#last_message_ms ?? 0) >= quiet_ms;
    if (this.#given_up.delete(guest.spec.name) && quiet) {
      this.#gone.push(guest.spec.tag);
      void this.#tellGone();
    }
    const exit: Exit = { name: guest.spec.name, tag: guest.spec.tag, code, signal, log_tail: '' };
    this.#sendToAgent((to) => {
      if (to.handlers.exit.length === 0) to.early.push(exit);
      for (const handler of to.handlers.exit) handler(exit);
    });
  }

  /** Performs everything that is due at the current time, like Keeper.#poll. */
  #look(): void {
    const { proc, kernel, world } = this.#deps;
    const now_ms = proc.now_ms();
    const actions = fenceAction(now_ms, this.#lease, this.#armed ? this.#fenceView() : []);
    for (const name of actions.kill) {
      world.marks.hit('keeper killed');
      world.watcher.harmed(kernel.host, name, 'killed');
      this.#giveUp(kernel.guests.get(name)!);
    }
    for (const name of actions.freeze) {
      world.marks.hit('keeper froze');
      world.watcher.harmed(kernel.host, name, 'frozen');
      kernel.setFrozen(kernel.guests.get(name)!, true);
    }
    for (const name of actions.thaw) {
      world.marks.hit('keeper thawed');
      kernel.setFrozen(kernel.guests.get(name)!, false);
    }
    if (actions.freeze.length + actions.kill.length > 0) {
      this.#note(`lease ran out: froze ${actions.freeze.join(' ')} killed ${actions.kill.join(' ')}`);
      this.#sendToAgent((to) => {
        for (const handler of to.handlers.fenced) handler({ frozen: actions.freeze, killed: actions.kill });
      });
    }
    if (actions.thaw.length > 0) {
      this.#sendToAgent((to) => {
        for (const handler of to.handlers.thawed) handler(actions.thaw);
      });
    }
    const hold_ms = this.#holdGuests(now_ms);
    this.#master.check();
    if (this.#planned_ms !== null && now_ms > this.#planned_ms + stalled_ms && this.#last_message_ms !== null)
      this.#last_message_ms = now_ms;
    const silent_ms = this.#silentAtMs();
    if (silent_ms !== null && now_ms >= silent_ms) {
      world.marks.hit('keeper ended a silent agent');
      this.#note('agent is silent, is ended');
      this.#deps.killAgent();
    }
    const programs_ms = this.#fencePrograms(now_ms);
    this.#arm(now_ms, hold_ms ?? programs_ms ?? actions.next_ms);
    this.#watchdog.tend();
  }

  #guards(): boolean {
    return this.#armed && [...this.#deps.kernel.guests.values()].some(({ spec }) => spec.protected);
  }

  #silentAtMs(): number | null {
    if (!this.#agent_runs) return null;
    const start_due_ms = this.#agent_has_had_lease ? 0 : this.#started_ms + agent_start_timeout_ms;
    if (this.#last_message_ms === null) return start_due_ms;
    return Math.max(
      start_due_ms,
      this.#last_message_ms + agentPatienceMs(this.#last_message_ms, this.#lease, this.#guards()),
    );
  }

  #arm(now_ms: number, fence_ms: number | null): void {
    this.#cancel();
    const master_ms = this.#master.nextMs();
    const never_ms = Number.POSITIVE_INFINITY;
    const due_ms = Math.min(fence_ms ?? never_ms, master_ms ?? never_ms, this.#silentAtMs() ?? never_ms);
    if (due_ms === never_ms) {
      this.#planned_ms = null;
      this.#cancel = () => undefined;
      return;
    }
    const longest_ms = fence_ms !== null || master_ms !== null ? guarded_look_ms : idle_look_ms;
    const wait_ms = Math.max(1, Math.min(longest_ms, due_ms - now_ms));
    this.#planned_ms = now_ms + wait_ms;
    this.#cancel = this.#deps.proc.after(wait_ms, () => this.#look());
  }

  #delay(knobs: Knobs, last_ms: number): number {
    const at_ms = this.#deps.world.time.now_ms + 0.05 + knobs.exponential(this.#deps.world.habits.pipe_ms);
    return Math.max(last_ms, at_ms);
  }

  /**
   * Sends a message to the keeper. Messages stay in order, and the fencing deadlines are checked before and
   * after each one.
   */
  #send(from: Connection, serve: () => void): void {
    const { world, proc, knobs } = this.#deps;
    this.#to_keeper_ms = this.#delay(knobs, this.#to_keeper_ms);
    world.time.after(this.#to_keeper_ms - world.time.now_ms, () =>
      proc.deliver(() => {
        if (this.#connection !== from) return;
        this.#last_message_ms = proc.now_ms();
        this.#look();
        serve();
        this.#look();
      }),
    );
  }

  #request<T>(from: Connection, serve: () => T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#send(from, () => {
        const answer = (act: () => void) => this.#sendToAgent(act, from);
        let result: T | Promise<T>;
        try {
          result = serve();
        } catch (error) {
          answer(() => reject(error));
          return;
        }
        if (result instanceof Promise) {
          result.then(
            (value) => answer(() => resolve(value)),
            (error: Error) =>
              answer(() => reject(new DriverError('failed', error.message, '', infoOf(error)))),
          );
          return;
        }
        const value = result;
        answer(() => resolve(value));
      });
    });
  }

  #sendToAgent(act: (to: Connection) => void, to = this.#connection): void {
    const { world, knobs } = this.#deps;
    if (to === null) return;
    this.#to_agent_ms = this.#delay(knobs, this.#to_agent_ms);
    world.time.after(this.#to_agent_ms - world.time.now_ms, () => to.agent.deliver(() => act(to)));
  }

  #note(message: string): void {
    const { world, host } = this.#deps;
    world.trace.add(world.time.now_ms, host, `keeper: ${message}`);
  }
}

/** The simulated driver passes the guest's specification where the real driver passes QEMU's arguments. */
function guestOf(spec: ProcessSpec): GuestSpec {
  return JSON.parse(spec.argv[0] ?? '') as GuestSpec;
}
