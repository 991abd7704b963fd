/**
 * A simulated host, with its power, boot number, clock, disks, kernel and Skein's two processes: the agent,
 * and the keeper that supervises the agent and the guests. This file alone decides what survives each kind of
 * failure:
 *
 * - A crash of the agent loses no written data.
 * - A crash of the keeper kills the agent and the guests.
 * - A power cut also loses the data that was not synced.
 */

import { isFinal } from '../../../src/config/jobs/job-status.ts';
import { known_levels } from '../../../src/config/levels.ts';
import type { GuestSpec } from '../../../src/drivers/hypervisor/types.ts';
import type { Release } from '../../../src/keeper/release.ts';
import type { MeshCore } from '../../../src/mesh/mesh-core.ts';
import { meshGeneration } from '../../../src/mesh/mesh-generation.ts';
import type { Member } from '../../../src/node/base/member-types.ts';
import { typedMesh } from '../../../src/node/base/typed-mesh.ts';
import { direct_placement_service } from '../../../src/node/cluster/leader/placement-service.ts';
import type { Env } from '../../../src/runtime/env.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { World } from '../world.ts';
import { DataBackup } from './data-backup.ts';
import { Kernel } from './kernel.ts';
import { SimMasterIp } from './master-ip.ts';
import { newMirrorStore, SimGate } from './mirror.ts';
import { type Absence, late_failure_ms, statusOf } from './missing-agent.ts';
import { sim_sealer } from './sealer.ts';
import { type AgentHost, SimAgent } from './sim-agent.ts';
import { SimDisk } from './sim-disk.ts';
import { createSimDrivers } from './sim-drivers.ts';
import { type KeeperFile, SimKeeper } from './sim-keeper.ts';
import { type HostClock, SimProcess } from './sim-process.ts';
import { SimWatchdog } from './sim-watchdog.ts';
import { total_disk_mib, usedMib } from './storage.ts';
import { SimImage, SimRecords } from './stores.ts';
import { watchMesh } from './watched-mesh.ts';

/** The time from a watchdog reset until the keeper starts. */
const reset_ms = 20_000;

interface Life {
  readonly proc: SimProcess;
  readonly keeper: SimKeeper;
}

/** The callbacks through which a host reaches the simulated cluster. */
export interface HostTold {
  applied(host: SimHost, member: Member): void;
  /**
   * Reboots the named host. An agent calls this through its reboot program, or through the out-of-band
   * program for another host.
   */
  reboot(name: string): void;
  /** Called when the host's agent has run its poweroff program. */
  switchOff(host: SimHost): void;
  /** Returns whether a host has power, as its BMC reports it. */
  hasPower(name: string): boolean;
  /** Switches a host on or off. An agent calls this through the out-of-band program. */
  setPower(name: string, on: boolean): void;
}

export class SimHost {
  readonly name: string;
  /** The host's name in the simulated network. It is also the host's key, unless the host is a clone. */
  readonly peer_id: string;
  ip: string;
  /** Undefined if the hosts have one network. */
  readonly secondary_ip: string | undefined;
  /** The machine ID in the host's firmware, or '' if it has none. */
  machine_id: string;
  was_readdressed = false;
  was_restored = false;
  readonly log_disk = new SimDisk();
  readonly image = new SimImage();
  readonly journal = new SimRecords('/var/lib/skein/journal');
  readonly membership = new SimRecords('/var/lib/skein');
  /** The disk images on the host's local file system: their size in MiB, by path. */
  readonly files = new Map<string, number>();
  readonly mirrors = newMirrorStore();
  /** An injected fault: the factor by which the disk is slower than usual. */
  disk_slowness = 1;
  /** An injected fault: the BMC accepts a power-off command but does not carry it out. */
  board_stuck = false;
  /**
   * An injected fault: the text of a hardware problem that the host reports while it still runs. It is '' if
   * the host is healthy.
   */
  ailing = '';
  /** An injected fault: the error of the wall clock. */
  wall_offset_ms = 0;
  /** A further error of the wall clock. Unlike `wall_offset_ms`, it is reset when all faults end. */
  wrong_years = 0;
  /** The newest feature level that the software installed here knows. */
  newest_level = known_levels.newest;
  /** An injected fault: every agent fails until `absence.until_ms`. */
  absence: Absence | null = null;
  /** Called before the host writes and syncs any of its stores. */
  onWrite: () => void = () => undefined;
  readonly #world: World;
  readonly #knobs: Knobs;
  readonly #clock: HostClock & { rate: number };
  /** The value of the clock when its rate was last set, and the true time of that moment. */
  #clock_from = { shown_ms: 1_000, at_ms: 0 };
  readonly #keeper_file: KeeperFile = { boot: 0, boot_id: '', master: null, released: {}, fence_test: null };
  readonly #callbacks: HostTold;
  readonly #former_rates: { readonly rate: number; readonly until_ms: number }[] = [];
  #booted_ms = 0;
  #kernel: Kernel | null = null;
  #watchdog: SimWatchdog | null = null;
  #keeper: Life | null = null;
  #agent: { readonly proc: SimProcess; readonly life: SimAgent } | null = null;
  #agents = 0;
  #slow_start_ms = 0;
  #boots = 0;
  #key: string;
  #frozen = false;
  #on_network = false;
  #mesh: MeshCore | null = null;
  #lost = false;
  /** Null unless the host is shutting down. Otherwise, whether it then stays off or is switched on again. */
  #shuts_down: 'off' | 'on' | null = null;
  #slow_until_ms = 0;
  #backup: DataBackup | null = null;

  constructor(world: World, index: number, rate: number, callbacks: HostTold, name = `n${index}`) {
    this.#world = world;
    this.#callbacks = callbacks;
    this.#knobs = world.fork();
    this.name = name;
    this.peer_id = `peer-${index}`;
    this.#key = this.peer_id;
    this.machine_id = world.habits.no_machine_ids ? '' : `machine-${index}`;
    this.ip = `10.0.${index >> 8}.${index & 255}`;
    this.secondary_ip = world.habits.two_networks ? `10.1.${index >> 8}.${index & 255}` : undefined;
    this.#clock = {
      rate,
      now_ms: () =>
        this.#clock_from.shown_ms + (world.time.now_ms - this.#clock_from.at_ms) * this.#clock.rate,
    };
    world.links.add(this.peer_id);
  }

  /** The network settings that an operator passes to `cluster init` or `node add` for this host. */
  get network_settings(): { readonly secondary_ip?: string } {
    return this.secondary_ip === undefined ? {} : { secondary_ip: this.secondary_ip };
  }

  get power(): boolean {
    return this.#kernel !== null;
  }

  /** The time of the last power-on. */
  get on_since_ms(): number {
    return this.#booted_ms;
  }

  get frozen(): boolean {
    return this.#frozen;
  }

  /** Whether the disk is slow, or a write that began while it was slow is still in progress. */
  get disk_is_slow(): boolean {
    return this.disk_slowness !== 1 || this.#world.time.now_ms <= this.#slow_until_ms + 1;
  }

  /**
   * The milliseconds of the host's boot-time clock per millisecond of true time. A change does not affect
   * timers that are already set.
   */
  get clock_rate(): number {
    return this.#clock.rate;
  }

  set clock_rate(rate: number) {
    this.#former_rates.push({ rate: this.clock_rate, until_ms: this.#world.time.now_ms });
    this.#clock_from = { shown_ms: this.#clock.now_ms(), at_ms: this.#world.time.now_ms };
    this.#clock.rate = rate;
  }

  /** Returns all rates that the clock has had since `from_ms`, including the current one. */
  clockRatesSince(from_ms: number): readonly number[] {
    return [
      this.clock_rate,
      ...this.#former_rates.flatMap((one) => (one.until_ms >= from_ms ? [one.rate] : [])),
    ];
  }

  /** Whether the host is permanently lost, so that it cannot be powered on again. */
  get lost(): boolean {
    return this.#lost;
  }

  /** The kernel of the current boot, or null while the power is off. */
  get kernel(): Kernel | null {
    return this.#kernel;
  }

  get agent(): SimAgent | null {
    return this.#agent?.life ?? null;
  }

  /** Whether the whole host, its agent or its keeper is frozen. */
  get stands_still(): boolean {
    return this.#frozen || this.agent_frozen || (this.#keeper?.proc.frozen ?? false);
  }

  /** Whether neither the keeper nor the agent can act now, not even to remove the master IP. */
  get acts_on_nothing(): boolean {
    return this.#frozen || ((this.#keeper?.proc.frozen ?? false) && (this.#agent?.proc.frozen ?? true));
  }

  get agent_frozen(): boolean {
    return this.#agent?.proc.frozen ?? false;
  }

  get member(): Member | null {
    return this.#agent?.life.member ?? null;
  }

  /** The bytes that the agent has queued for other hosts and not sent yet, for each connected peer. */
  get queued_bytes(): ReturnType<MeshCore['queuedBytes']> {
    return this.#mesh?.queuedBytes() ?? [];
  }

  powerOn(): void {
    if (this.#shuts_down !== null) this.#shuts_down = 'on';
    if (this.#kernel !== null || this.#lost) return;
    this.#boots += 1;
    this.#booted_ms = this.#world.time.now_ms;
    this.#clock_from = { shown_ms: 1_000, at_ms: this.#booted_ms };
    this.#kernel = new Kernel(this.#world, this.name);
    const { watchdog_ms } = this.#world.habits;
    if (watchdog_ms !== undefined)
      this.#watchdog = new SimWatchdog(this.#world, this.#kernel, watchdog_ms, () => this.#reset());
    this.#world.mirrors.joined(this.#kernel, this.mirrors);
    this.#world.drbd.booted(this.#kernel, [this.ip, this.secondary_ip ?? this.ip]);
    this.#note(`power on, boot ${this.#boots}`);
    this.#startKeeper(this.#kernel);
  }

  /** Cuts the power abruptly. */
  powerOff(): void {
    const kernel = this.#kernel;
    if (kernel === null) return;
    this.#note('power off');
    this.#kernel = null;
    this.#shuts_down = null;
    this.#endAgent(true);
    this.#endKeeper();
    // Clear the flag without thawing. The frozen processes have ended, and must not briefly resume and write
    // to a disk that has lost power.
    this.#frozen = false;
    kernel.powerOff();
    this.log_disk.powerCut(() =>
      this.#knobs.chance(0.5) ? Math.round(this.#knobs.random()) : this.#knobs.random(),
    );
  }

  #reset(): void {
    const boots = this.#boots;
    this.#note('is reset by its watchdog');
    this.powerOff();
    this.#world.time.after(reset_ms, () => {
      if (this.#boots === boots) this.powerOn();
    });
  }

  /** The service manager has begun to stop the service. A power-on from now on makes that a reboot. */
  beginShutdown(): void {
    this.#shuts_down = 'off';
  }

  finishShutdown(): void {
    const again = this.#shuts_down === 'on';
    // The service manager kills a keeper that is missing or does not react.
    if (this.#keeper === null || this.#frozen) this.powerOff();
    else this.shutDown();
    if (again) this.powerOn();
  }

  /**
   * Shuts the host down cleanly but unannounced: the keeper kills the agent and the guests, and reports that
   * to the other hosts.
   */
  shutDown(): void {
    const kernel = this.#kernel;
    const keeper = this.#keeper?.keeper;
    if (kernel === null || keeper === undefined || this.#frozen) return;
    this.#note('is shut down');
    this.#shuts_down = 'off';
    void keeper.shutDown().then(() => {
      if (this.#kernel !== kernel) return;
      const again = this.#shuts_down === 'on';
      this.powerOff();
      if (again) this.powerOn();
    });
  }

  /** Powers the host off and erases its data, including the boot counter. The key stays. */
  wipe(): void {
    this.powerOff();
    for (const store of [this.log_disk, this.image, this.journal, this.membership]) store.wipe();
    this.#keeper_file.boot = 0;
    this.#backup = null;
    this.#keeper_file.fence_test = null;
    this.#note('is wiped');
  }

  /** Copies its data directory, and replaces any earlier copy. */
  backUp(): void {
    this.#backup = new DataBackup(this, this.#keeper_file);
    this.#note('is backed up');
  }

  /**
   * Powers the host off and replaces its data directory with the backup. Returns false if there is no backup.
   */
  restore(): boolean {
    if (this.#backup === null) return false;
    this.powerOff();
    this.#backup.restoreTo(this, this.#keeper_file);
    this.was_restored = true;
    this.#note('is restored from its backup');
    return true;
  }

  /**
   * Changes the host's IP address. The simulated network learns an agent's address only when it starts, so
   * the agent is restarted without notifying its peers.
   */
  readdress(ip: string): void {
    this.ip = ip;
    this.was_readdressed = true;
    this.#note(`has the address ${ip}`);
    if (this.#agent === null) return;
    this.#endAgent(true);
    this.#keeper?.keeper.agentEnded(null);
  }

  /** Replaces this host's data directory with a copy of another host's, including the key. */
  cloneFrom(original: SimHost): void {
    this.powerOff();
    new DataBackup(original, original.#keeper_file).restoreTo(this, this.#keeper_file);
    this.was_restored = true;
    this.#key = original.#key;
    this.#note(`is a clone of ${original.name}`);
  }

  /** Powers the host off permanently, as if it were destroyed. */
  lose(): void {
    this.powerOff();
    this.#lost = true;
    this.#note('is lost for good');
  }

  /** Sends SIGKILL to the agent. The keeper restarts it. */
  crashAgent(): void {
    if (this.#agent === null) return;
    this.#note('agent killed');
    this.#agentEnds(null);
  }

  /**
   * Sends SIGHUP to the keeper, which restarts the agent.
   * @param slow_ms How much longer than usual the next agent takes to start.
   */
  reloadAgent(slow_ms: number): boolean {
    const life = this.#keeper;
    if (life === null || this.#shuts_down !== null) return false;
    this.#note(`agent reloaded; the next needs ${slow_ms} ms longer`);
    life.proc.deliver(() => {
      this.#slow_start_ms = slow_ms;
      const agent = this.#agent;
      life.keeper.reload();
      agent?.proc.deliver(() => agent.life.terminate());
    });
    return true;
  }

  /** SIGKILL for the keeper: guests and agent die with it, and the service manager starts it again. */
  crashKeeper(): void {
    const kernel = this.#kernel;
    const life = this.#keeper;
    if (kernel === null || life === null) return;
    this.#note('keeper killed');
    life.keeper.struck();
    if (life.proc.frozen) this.#world.watcher.keeperStoodStill(this.name);
    this.#endKeeper();
    this.#endAgent(false);
    kernel.onExit = () => undefined;
    kernel.gate = new SimGate();
    for (const guest of [...kernel.guests.values()]) kernel.kill(guest, this.#knobs.range(0.1, 5));
    this.#world.time.after(this.#knobs.range(100, 3_000), () => {
      if (this.#kernel === kernel && this.#keeper === null) this.#startKeeper(kernel);
    });
  }

  freezeAgent(duration_ms: number): void {
    const agent = this.#agent;
    if (agent === null || this.#frozen) return;
    this.#note(`agent frozen for ${Math.round(duration_ms)} ms`);
    this.#freezeProcess(agent.proc);
    this.#world.time.after(duration_ms, () => {
      if (!agent.proc.ended) this.#thawProcess(agent.proc);
    });
  }

  /**
   * Delivers to this host's agent another keeper's report of the guests that it has stopped and given up for
   * failover. Returns false if the agent is missing or frozen.
   */
  async takeRelease(release: Release): Promise<boolean> {
    if (this.member === null || this.#agent?.proc.frozen !== false) return false;
    await this.member.releases.take(release);
    return true;
  }

  /** Freezes only the keeper. Its guests keep running. */
  freezeKeeper(duration_ms: number): void {
    const life = this.#keeper;
    if (life === null || this.#frozen || life.proc.frozen) return;
    this.#note(`keeper frozen for ${Math.round(duration_ms)} ms`);
    life.keeper.struck();
    life.proc.freeze();
    this.#world.time.after(duration_ms, () => {
      if (life.proc.ended) return;
      life.proc.thaw();
      this.#world.watcher.keeperStoodStill(this.name);
    });
  }

  /** Ends a random running guest. With code null it crashes, and with 0 it is shut down from inside. */
  endGuest(code: 0 | null): boolean {
    const guests = [...(this.#kernel?.guests.values() ?? [])].filter((guest) => guest.running);
    if (guests.length === 0) return false;
    this.#kernel?.end(this.#knobs.pick(guests), null, code);
    return true;
  }

  /** A guest powers itself off, and its process stays, as that of a mirrored guest does. */
  powerOffGuest(): boolean {
    const guest = [...(this.#kernel?.guests.values() ?? [])].find(({ running }) => running);
    if (guest === undefined) return false;
    guest.powered_off = true;
    guest.monitor = 'stopped';
    this.#kernel?.settle(guest);
    return true;
  }

  /** Freezes the agent, the keeper and the guests, as if the host were a virtual machine that is paused. */
  freezeHost(duration_ms: number): void {
    const kernel = this.#kernel;
    if (kernel === null || this.#frozen) return;
    this.#note(`host frozen for ${Math.round(duration_ms)} ms`);
    this.#frozen = true;
    kernel.setHostFrozen(true);
    this.#keeper?.keeper.struck();
    this.#keeper?.proc.freeze();
    if (this.#agent !== null) this.#freezeProcess(this.#agent.proc);
    this.#world.time.after(duration_ms, () => {
      if (this.#kernel !== kernel || !this.#frozen) return;
      this.#thawHost();
      this.#world.watcher.keeperStoodStill(this.name);
    });
  }

  #thawHost(): void {
    if (!this.#frozen) return;
    this.#frozen = false;
    this.#kernel?.setHostFrozen(false);
    // The thawed keeper may kill this agent and start another one, which is not frozen and must not be
    // thawed.
    const agent = this.#agent;
    this.#keeper?.proc.thaw();
    if (agent !== null && agent === this.#agent) this.#thawProcess(agent.proc);
  }

  #freezeProcess(proc: SimProcess): void {
    proc.freeze();
    this.#world.links.setFrozen(this.peer_id, true);
  }

  #thawProcess(proc: SimProcess): void {
    proc.thaw();
    if (!proc.frozen) this.#world.links.setFrozen(this.peer_id, false);
  }

  #startKeeper(kernel: Kernel): void {
    const proc = new SimProcess(`${this.name} keeper`, this.#world.time, this.#clock);
    if (this.#frozen) proc.freeze();
    const file = this.#keeper_file;
    const boot_id = `${this.name}-${this.#boots}`;
    if (file.boot_id !== boot_id) Object.assign(file, { boot: file.boot + 1, boot_id, released: {} });
    const keeper = new SimKeeper({
      world: this.#world,
      host: this.name,
      knobs: this.#knobs,
      proc,
      kernel,
      file: this.#keeper_file,
      master_ip: new SimMasterIp(this.#world, kernel, this.#knobs),
      watchdog: this.#watchdog,
      startAgent: () => this.#startAgent(kernel, keeper),
      killAgent: () => this.#agentEnds(null),
      isWanted: (guest) => this.#wants(guest),
    });
    this.#keeper = { proc, keeper };
    keeper.start();
  }

  #wants({ uuid, epoch }: GuestSpec): boolean {
    const { member } = this;
    if (member === null || this.#shuts_down !== null) return false;
    const { admin_state, owner } = member.state.get('instances', uuid) ?? {};
    if (admin_state !== 'up' || owner?.node !== member.node_uuid || owner.epoch !== epoch) return false;
    return member.state.list('jobs').every(({ status }) => isFinal(status));
  }

  #endKeeper(): void {
    this.#keeper?.proc.end();
    this.#keeper?.keeper.end();
    this.#keeper = null;
  }

  #startAgent(kernel: Kernel, keeper: SimKeeper): void {
    const proc = new SimProcess(this.name, this.#world.time, this.#clock);
    // A process that starts on a frozen host is frozen too.
    if (this.#frozen) this.#freezeProcess(proc);
    this.#agents += 1;
    if (this.#agents > 1) this.#world.marks.hit('agent in a later life');
    this.#note(`agent starts, life ${this.#agents}`);
    const life: SimAgent = new SimAgent({
      world: this.#world,
      name: this.name,
      ip: this.secondary_ip === undefined ? this.ip : '0.0.0.0',
      knobs: this.#knobs,
      proc,
      life: `${this.name}-${this.#agents}`,
      wall_offset_ms: () => this.wall_offset_ms + this.wrong_years * 365 * 86_400_000,
      wasRestored: () => this.was_restored,
      levels: { ...known_levels, newest: this.newest_level },
      connect: () => keeper.connect(proc),
      host: (env) => this.#hostOf(proc, env),
      drivers: (client) =>
        createSimDrivers({
          world: this.#world,
          kernel,
          knobs: this.#knobs,
          proc,
          keeper: client,
          own_files: this.files,
          mirrors: this.mirrors,
          master_ip: new SimMasterIp(this.#world, kernel, this.#knobs),
          reboot: (name) => this.#callbacks.reboot(name),
          switchOff: () => this.#callbacks.switchOff(this),
          ailing: () => this.ailing,
          hasPower: (name) => this.#callbacks.hasPower(name),
          setPower: (name, on) => this.#callbacks.setPower(name, on),
        }),
      onApplied: (member) => this.#callbacks.applied(this, member),
      exit: (code) => {
        if (this.#agent?.proc === proc) this.#agentEnds(code);
      },
    });
    this.#agent = { proc, life };
    // Simulates the time that the agent's program takes to load.
    proc.after(this.#knobs.range(50, 400) + this.#slow_start_ms, () => this.#loaded(proc, life));
    this.#slow_start_ms = 0;
  }

  #loaded(proc: SimProcess, life: SimAgent): void {
    const { absence } = this;
    if (absence === null || this.#world.time.now_ms >= absence.until_ms) void life.start();
    else if (absence.cause === 'hang') proc.after(1_000, () => this.#loaded(proc, life));
    else if (absence.cause !== 'late-fatal') this.failAgent();
    else {
      void life.start();
      proc.after(late_failure_ms, () => this.failAgent());
    }
  }

  /** Makes the agent exit because of the injected fault {@link absence}. */
  failAgent(): void {
    if (this.#agent === null || this.absence === null) return;
    this.#endAgent(false);
    this.#keeper?.keeper.agentEnded(statusOf(this.absence.cause), true);
  }

  /** Ends the agent's process and notifies the keeper. */
  #agentEnds(code: number | null): void {
    this.#endAgent(false);
    this.#keeper?.keeper.agentEnded(code);
  }

  #endAgent(silent: boolean): void {
    const agent = this.#agent;
    if (agent === null) return;
    this.#agent = null;
    agent.proc.end();
    agent.life.ended();
    for (const store of [this.membership, this.image, this.journal]) store.cut(() => this.#knobs.chance(0.5));
    this.#world.links.setFrozen(this.peer_id, false);
    if (this.#on_network) this.#world.links.network.kill(this.peer_id, { silent });
    this.#on_network = false;
    this.#mesh = null;
  }

  /** Implements the interface of src/node/base/host/host.ts for one run of the agent. */
  #hostOf(proc: SimProcess, env: Env): AgentHost {
    const knobs = this.#knobs;
    const { sync_ms } = this.#world.habits;
    const sync = () => {
      this.onWrite();
      const takes_ms = (0.05 + knobs.exponential(sync_ms)) * this.disk_slowness;
      if (this.disk_slowness > 1)
        this.#slow_until_ms = Math.max(this.#slow_until_ms, this.#world.time.now_ms + takes_ms);
      return proc.sleep(takes_ms);
    };
    return {
      peer_id: this.#key,
      machine_id: this.machine_id,
      sealer: sim_sealer,
      measures: {
        disk: () =>
          proc.answer(0.5, () => ({ total: total_disk_mib, free: total_disk_mib - usedMib(this.files) })),
        usedBy: async () => 0,
        lookUpName: async () => null,
        isProgram: async () => true,
        ...(this.#world.habits.has_bridges && { requireProgram: async (name: string) => name }),
        hasAddress: async (ip) => ip === this.ip || ip === this.secondary_ip,
      },
      ...(this.secondary_ip && {
        addresses: () => [
          { ip: this.ip, device: 'eth0', is: (ip) => ip === this.ip, isNeighbour: () => true },
        ],
      }),
      openPlacement: () => direct_placement_service,
      membership: this.membership.open(sync),
      openLogDisk: async () => this.log_disk.open((act) => (act === 'sync' ? sync() : undefined)),
      openImage: async () => this.image.open(sync),
      openJournalRecords: async () => this.journal.open(sync),
      wipe: async () => {
        await sync();
        this.log_disk.wipe();
        this.image.wipe();
        this.journal.wipe();
      },
      setImageAside: async () => {
        await sync();
        this.image.wipe();
      },
      wipeLog: async () => {
        await sync();
        this.log_disk.wipe();
      },
      openMesh: async (self_member, cluster) => {
        // Promises that were already settled still continue after the process has ended.
        if (proc.ended) throw new Error('the process has ended');
        const addresses = self_member === 0 ? [] : [`/ip4/${this.ip}/tcp/1820`];
        const mesh = this.#world.links.network.createMesh({
          peer_id: this.#key,
          name: this.peer_id,
          self_member,
          addresses,
          ...(this.secondary_ip &&
            self_member !== 0 && { secondary_address: `/ip4/${this.secondary_ip}/tcp/1820` }),
          generation: meshGeneration(env),
          ...(cluster && { cluster }),
          env,
        });
        this.#on_network = true;
        this.#mesh = mesh;
        watchMesh(mesh, this.name, () => cluster?.own().generation ?? 0, this.#world);
        return typedMesh(mesh);
      },
    };
  }

  #note(what: string): void {
    this.#world.trace.add(this.#world.time.now_ms, this.name, what);
  }
}
