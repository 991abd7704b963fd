/**
 * A cluster of simulated hosts. The agents' real code creates the cluster and joins the hosts, and requests
 * go through the agents' real API. A client runs on one host and talks to that host's agent. If that agent
 * dies, the client does not learn the outcome of its request, as in production.
 */

import { loose_ipolicy } from '../../src/config/cluster/ipolicy.ts';
import { default_ha, scaled_ha } from '../../src/config/defaults.ts';
import { postcopy_capability } from '../../src/config/hypervisors/common-parameters.ts';
import type { Member } from '../../src/node/base/member-types.ts';
import { Knobs } from '../kit/knobs.ts';
import { Marks } from '../kit/marks.ts';
import type { Trace } from '../kit/trace.ts';
import { InjectedFaults } from './faults/injected-faults.ts';
import { PlannedShutdowns } from './faults/planned-shutdowns.ts';
import { SimCeph } from './host/ceph.ts';
import type { SimBackup } from './host/data-verbs.ts';
import { SimDevices } from './host/devices.ts';
import { DrbdNet } from './host/drbd/net.ts';
import type { SimGuest } from './host/kernel.ts';
import { MirrorNet } from './host/mirror.ts';
import { PartialFaults } from './host/partial-faults.ts';
import { SimHost } from './host/sim-host.ts';
import { SlowSteps } from './host/slow-steps.ts';
import { VolumeData } from './host/volume-data.ts';
import { type Delays, Links } from './links.ts';
import { mark_names } from './mark-names.ts';
import { ClockOracle } from './oracles/clocks.ts';
import { DeletionOracle } from './oracles/deletion.ts';
import { DeviceOracle } from './oracles/devices.ts';
import { DrbdOracle } from './oracles/drbd.ts';
import { HarmOracle } from './oracles/harm.ts';
import { latestState } from './oracles/host-fitness.ts';
import { doneAgain } from './oracles/jobs.ts';
import { LifetimeOracle } from './oracles/lifetimes.ts';
import { MirrorOracle } from './oracles/mirror.ts';
import { Oracles } from './oracles/oracles.ts';
import { PartialFailureOracle } from './oracles/partial-failures.ts';
import { writesOn } from './oracles/programs.ts';
import { RepairOracle } from './oracles/repair.ts';
import { RepairJobOracle } from './oracles/repair-jobs.ts';
import { ReportedOrphans } from './oracles/reported-orphans.ts';
import { TimingOracle } from './oracles/timing.ts';
import { Weather } from './oracles/weather.ts';
import { RareStates } from './rare-states.ts';
import type { Turn } from './virtual-time.ts';
import { VirtualTime } from './virtual-time.ts';
import type { HostHabits, Leading, SiteParts, World } from './world.ts';

export const cluster_name = 'sim';
export const master_ip = '10.9.9.9';
export const file_dir = '/srv/file';
export const shared_dir = '/shared';
const templates = ['diskless', 'file', 'sharedfile', 'mirror'];
/** If more hosts than this have to join, they join in batches. */
const max_joined_singly = 12;
const join_batch = 10;
/**
 * The host index of the first clone, from which its address is derived. A clone is a copy of a host's data
 * directory that boots on another machine.
 */
const first_clone_index = 60_000;
/**
 * The check that all hosts have the same state (oracle O5) compares their state hashes at every 64th index of
 * the Raft log.
 */
const hash_every = 64;

export interface ClusterOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly trace: Trace;
  readonly turn: Turn;
  readonly habits: HostHabits;
  readonly delays: Delays;
  /** Hosts' clocks differ from true time by up to this fraction. */
  readonly drift: number;
  /** The lease timing: `default` as in production, or the shorter `scaled`. */
  readonly lease: 'scaled' | 'default';
  readonly candidate_pool_size: number;
  /**
   * Whether migrations use post-copy: the guest resumes on the target before all of its memory has arrived.
   */
  readonly postcopy?: boolean;
  /** The template `drbd` is enabled. */
  readonly drbd?: boolean;
  /**
   * Set if the cluster is one of two that replicate instances to each other. Both share the virtual time, and
   * a violation at one ends the run of both.
   */
  readonly site?: SiteParts & { readonly time: VirtualTime; peer(): SimCluster };
}

/**
 * How long a host that has stopped its guests waits for another host to accept that news. It is the same
 * timeout as in src/keeper/release.ts.
 */
const release_timeout_ms = 3_000;

/** A violation of a checked rule, which ends the run. The message includes the virtual time. */
export class Breach extends Error {}

export class SimCluster {
  readonly injected: InjectedFaults = new InjectedFaults();
  readonly time: VirtualTime;
  readonly knobs: Knobs;
  readonly lifetimes: LifetimeOracle = new LifetimeOracle(this);
  readonly marks = new Marks(mark_names);
  readonly oracles: Oracles;
  readonly links: Links;
  readonly weather: Weather;
  readonly rare: RareStates;
  readonly mirrors: MirrorOracle;
  readonly drbd: DrbdOracle;
  readonly devices: SimDevices;
  readonly hosts: SimHost[] = [];
  /**
   * The cloned hosts, by the name of the original. They are not in `hosts`, because no check expects them to
   * work.
   */
  readonly clones = new Map<string, SimHost>();
  readonly repairs: RepairOracle = new RepairOracle(this);
  readonly partial_failures: PartialFailureOracle = new PartialFailureOracle(this);
  readonly #repair_jobs: RepairJobOracle = new RepairJobOracle(this);
  readonly shutdowns: PlannedShutdowns = new PlannedShutdowns(this);
  readonly slow_steps = new SlowSteps(() => this.marks.hit('fault: slow step'));
  readonly orphans = new ReportedOrphans();
  readonly backups = new Set<SimBackup>();
  /** The hooks for which every host has a script. See {@link World.hooks}. */
  hooks: readonly string[] = [];
  readonly #habits: { -readonly [K in keyof HostHabits]: HostHabits[K] };
  readonly #clocks = new ClockOracle({
    hosts: this.hosts,
    now_ms: () => this.time.now_ms,
    found: () => this.marks.hit('clock found to be off'),
    fail: (what) => this.fail(what),
  });
  readonly data: VolumeData = new VolumeData({
    now_ms: () => this.time.now_ms,
    drbdHolds: (host, disk) => this.drbd.holds(host, disk),
    destroyed: (destruction) => this.#deletions.destroyed(destruction),
  });
  readonly #deletions: DeletionOracle = new DeletionOracle({
    data: this.data,
    now_ms: () => this.time.now_ms,
    isDead: ({ host, store }) =>
      host !== null &&
      (!this.hosts.some(({ name, power }) => name === host && power) ||
        (store !== undefined && this.stalled_storage.faultOn(host) === 'hangs')),
    writesGivenUp: (disk) => {
      this.mirrors.givenUp(disk);
      this.moved_data.returnedTo(disk);
      for (const { mirrors } of this.hosts) mirrors.ages.spoiled.delete(disk);
      this.drbd.filled(disk);
    },
    hostOf: (id) => this.hosts.find(({ member }) => member?.file.member === id)?.name,
    generationOf: (name) => this.hosts.find((host) => host.name === name)?.member?.file.generation,
    fail: (what) => this.fail(what),
  });
  readonly options: ClusterOptions;
  readonly #world: World;
  /**
   * A separate random generator for the BMCs, so that they do not change the other random numbers of a seed.
   */
  readonly #boards: Knobs;
  #breach: Breach | null = null;

  constructor(options: ClusterOptions) {
    this.options = options;
    this.#habits = { ...options.habits };
    this.knobs = new Knobs(options.seed);
    this.#boards = new Knobs(options.seed ^ 0x0b0a);
    this.time = options.site?.time ?? new VirtualTime(options.turn);
    this.oracles = new Oracles(this.time, (what) => this.fail(what));
    this.oracles.actingOn = (name) => this.hosts.find((host) => host.name === name)?.member;
    this.oracles.frozen = (name) => this.hosts.some((host) => host.name === name && host.acts_on_nothing);
    this.links = new Links(this.time, this.knobs.fork(), options.delays);
    const ha = options.lease === 'scaled' ? scaled_ha : default_ha;
    this.weather = new Weather(this);
    this.rare = new RareStates(this);
    this.oracles.timing = new TimingOracle(this, options.habits.master_ip_hangs > 0);
    this.oracles.leading = (name, what) => this.#leading(name, what);
    this.oracles.asksForStep = (name, key) => {
      const state = this.hosts.find((host) => host.name === name)?.member?.state;
      const wrong = state === undefined ? null : doneAgain(state, key);
      if (wrong !== null) this.fail(`${wrong}, by ${name}`);
    };
    this.oracles.thawed = (instance, epoch) => this.rare.thawed(instance, epoch);
    const harm = new HarmOracle(this.weather, ha, (what) => this.fail(what));
    this.oracles.harmed = (host, instance, how) => harm.harmed(host, instance, how);
    this.devices = new SimDevices(
      this.time,
      new DeviceOracle({
        isUnfenced: () => this.oracles.unfenced,
        isBeyondFencing: (guest) => this.#isBeyondFencing(guest),
        fail: (what) => this.fail(what),
      }),
    );
    const { time, links, marks } = this;
    this.#world = {
      get mirrors() {
        return mirrors;
      },
      get drbd() {
        return drbd;
      },
      time,
      site: options.site,
      trace: options.trace,
      marks,
      links,
      habits: this.#habits,
      slow_steps: this.slow_steps,
      backups: this.backups,
      hooks: () => this.hooks,
      watcher: this.oracles,
      ceph: new SimCeph(() => this.#world),
      shared_files: new Map(),
      doors: new Map(),
      failing_starts: new Set(),
      partial: new PartialFaults(() => this.time.now_ms),
      devices: this.devices,
      slow_volume_calls: new Map(),
      data: this.data,
      deletions: this.#deletions,
      reaches: (from, to) => this.#reaches(from, to, 'secondary'),
      takeRelease: async (from, release) => {
        const others = this.hosts.filter(({ name }) => name !== from && this.#reaches(from, name));
        // An agent that exits during the call never answers, so the call needs a timeout.
        const asked = others.map((host) =>
          Promise.race([
            host.takeRelease(release).catch(() => false),
            this.time.sleep(release_timeout_ms).then(() => false),
          ]),
        );
        return (await Promise.all(asked)).includes(true);
      },
      fork: () => this.knobs.fork(),
      fail: (what) => this.fail(what),
    };
    const mirrors = new MirrorNet(this.#world);
    this.mirrors = new MirrorOracle({
      members: () => this.members(),
      checkStuckGuests: (state) => {
        mirrors.stalled.applied(state);
        this.ceph_paths.applied(state);
      },
      copyOf: (host, disk) => mirrors.copyOf(host, disk),
      fail: (what) => this.fail(what),
    });
    this.oracles.mirrors = this.mirrors;
    this.drbd = new DrbdOracle(this, (name) => drbd.hosts.get(name));
    const drbd: DrbdNet = new DrbdNet(this.#world, this.drbd);
    for (let index = 1; index <= options.nodes; index += 1) this.addHost();
    this.oracles.leases.rivalOf = (name) =>
      this.hosts.find(
        (host) => this.clones.get(host.name)?.name === name && (host.member?.lease.left_ms() ?? 0) > 0,
      )?.name;
    this.weather.start();
  }

  #isBeyondFencing(old: SimGuest): boolean {
    const is_blocked = old.stuck && (this.stalled_storage.hangs(old) || this.drbd_net.stalls(old));
    const { uuid, epoch } = old.guest;
    const changes = latestState(this)?.get('instances', uuid)?.owner_log;
    const evidence = changes?.find(({ from }) => from?.epoch === epoch)?.evidence;
    if (!is_blocked || this.options.habits.watchdog_ms !== undefined || evidence?.kind !== 'horizon')
      return false;
    this.marks.hit('device of a stuck guest outlasted its failover');
    return true;
  }

  #reaches(from: string, to: string, network?: 'secondary'): boolean {
    const [a, b] = [from, to].map((name) => this.hosts.find((host) => host.name === name)?.peer_id);
    return a !== undefined && b !== undefined && this.links.works(a, b, network);
  }

  get shared_files(): ReadonlyMap<string, number> {
    return this.#world.shared_files;
  }

  get moved_data(): MirrorNet['moved'] {
    return this.#world.mirrors.moved;
  }

  get ceph_paths(): SimCeph['paths'] {
    return this.#world.ceph.paths;
  }

  get stalled_storage(): MirrorNet['stalled'] {
    return this.#world.mirrors.stalled;
  }

  /** The hosts whose replicas fail writes. See {@link MirrorNet.failing}. */
  get failing_copies(): MirrorNet['failing'] {
    return this.#world.mirrors.failing;
  }

  get drbd_net(): DrbdNet {
    return this.#world.drbd;
  }

  get partial(): PartialFaults {
    return this.#world.partial;
  }

  /** The hosts on which guest starts report an error. See {@link World.failing_starts}. */
  get failing_starts(): Set<string> {
    return this.#world.failing_starts;
  }

  /** The delays of slow volume lookups and removals. See {@link World.slow_volume_calls}. */
  get slow_volume_calls(): Map<string, number> {
    return this.#world.slow_volume_calls;
  }

  /** Whether a write of the guest waits for a replica. */
  stalls(guest: SimGuest): boolean {
    return this.#world.mirrors.stalls(guest) || this.#world.drbd.stalls(guest);
  }

  /** While this is on, no installation, start, shutdown, migration or write fails or is late by chance. */
  setReliableGuests(on: boolean): void {
    for (const name of ['os_fails', 'start_fails', 'deaf_guests', 'migrations_fail', 'late_writes'] as const)
      Object.assign(this.#habits, { [name]: on ? 0 : this.options.habits[name] });
  }

  /** Adds a host, which is powered off. */
  addHost(): SimHost {
    const { drift } = this.options;
    const rate = 1 + this.knobs.range(-drift, drift);
    const host = new SimHost(this.#world, this.hosts.length + 1, rate, {
      applied: (on, member) => this.#applied(on, member),
      reboot: (name) => this.#reboot(name),
      switchOff: (one) => this.shutdowns.switchOff(one),
      hasPower: (name) => this.hosts.some((one) => one.name === name && one.power),
      setPower: (name, on) => this.#setPower(name, on),
    });
    this.hosts.push(host);
    return host;
  }

  /** Boots a copy of the host's data directory on the machine `NAME-copy`, which has its own address. */
  clone(original: SimHost, machine_id: string | undefined): void {
    const ignore = (): void => undefined;
    const callbacks = {
      applied: ignore,
      reboot: ignore,
      switchOff: ignore,
      hasPower: () => true,
      setPower: ignore,
    };
    const clone =
      this.clones.get(original.name) ??
      new SimHost(this.#world, first_clone_index + this.clones.size, 1, callbacks, `${original.name}-copy`);
    this.clones.set(original.name, clone);
    clone.cloneFrom(original);
    clone.machine_id = machine_id ?? clone.machine_id;
    clone.powerOn();
  }

  /**
   * Powers the host off after a few seconds and on again later. Does nothing if the host has already lost
   * power by then.
   */
  #reboot(name: string): void {
    const host = this.hosts.find((one) => one.name === name);
    if (host === undefined) return;
    const { time } = this.#world;
    time.after(1_000 + this.knobs.range(0, 5_000), () => {
      if (!host.power) return;
      host.powerOff();
      time.after(10_000 + this.knobs.range(0, 60_000), () => host.powerOn());
    });
  }

  /**
   * Switches a host through its BMC. A power-off takes effect after a delay, and a simulated operator
   * eventually switches the host on again.
   */
  #setPower(name: string, on: boolean): void {
    const host = this.hosts.find((one) => one.name === name);
    if (host === undefined || host.power === on) return;
    if (on) {
      host.powerOn();
      return;
    }
    if (host.board_stuck) return;
    this.time.after(this.#boards.exponential(1_500, 6_000), () => {
      if (!host.power) return;
      this.note(name, 'is switched off');
      this.marks.hit('host switched off');
      host.powerOff();
      this.time.after(this.#boards.range(30_000, 150_000), () => host.powerOn());
    });
  }

  /**
   * Runs the oracles, which check the invariants, after a host has applied a Raft log entry. All hosts' state
   * hashes are compared at the same few indices.
   */
  #applied(on: SimHost, member: Member): void {
    this.oracles.knows(on.name, member);
    if (member.state.index % hash_every === this.options.seed % hash_every)
      this.oracles.compareHash(on, member);
    this.oracles.applied(on, member);
    this.#deletions.applied(member);
    if (member.replica.status().role !== 'leader') return;
    this.#clocks.look(member.state);
    this.#repair_jobs.look(member.state);
    this.orphans.look(member.state);
    for (const { kernel } of this.hosts) {
      const wrong = writesOn(member.state, kernel);
      if (wrong !== null) this.fail(wrong);
    }
  }

  fail(what: string): void {
    this.note('breach', what);
    this.#breach ??= new Breach(`${what} (at ${Math.round(this.time.now_ms)} ms)`);
    const peer = this.options.site?.peer();
    if (peer) peer.#breach ??= this.#breach;
  }

  #leading(name: string, what: Leading): void {
    const host = this.hosts.find((one) => one.name === name);
    const member = host?.member;
    if (!host || !member) return;
    if (what === 'hands-over') {
      this.rare.handsOver();
      this.oracles.timing?.excuse(name);
      return;
    }
    this.oracles.leases.elected(member.file.generation, member.replica.status().term);
    if (what === 'elected') {
      this.rare.elected(member);
      this.oracles.timing?.leads(host);
      return;
    }
    this.oracles.leads(host.name, member);
    this.rare.leads(host, member);
  }

  note(who: string, what: string): void {
    this.options.trace.add(this.time.now_ms, who, what);
  }

  /**
   * Advances virtual time until `reached` is true, by at most `limit_ms`. Returns false on a timeout.
   * @throws Breach if a rule is violated.
   */
  async run(limit_ms: number, reached: () => boolean = () => false): Promise<boolean> {
    const held = await this.time.run(limit_ms, () => this.#breach !== null || reached());
    if (this.#breach !== null) throw this.#breach;
    return held;
  }

  /**
   * Advances virtual time until `reached` is true.
   * @throws Breach that names `what`, if `limit_ms` passes first.
   */
  async until(what: string, limit_ms: number, reached: () => boolean): Promise<void> {
    if (!(await this.run(limit_ms, reached)))
      throw new Breach(`waited ${limit_ms / 1000} s for: ${what} (at ${Math.round(this.time.now_ms)} ms)`);
  }

  /** Advances virtual time until the promise `act` settles, and returns its result. */
  async done<T>(what: string, limit_ms: number, act: Promise<T>): Promise<T> {
    let settled = false;
    const end = () => {
      settled = true;
    };
    act.then(end, end);
    await this.until(what, limit_ms, () => settled);
    return act;
  }

  /** Returns the cluster members whose agent is running, with their hosts. */
  members(): readonly { readonly host: SimHost; readonly member: Member }[] {
    return this.hosts.flatMap((host) => {
      const member = host.member;
      return member === null ? [] : [{ host, member }];
    });
  }

  /**
   * Returns the leader with the highest term among those that are not frozen and have applied an entry of
   * their own term.
   */
  leader(): { readonly host: SimHost; readonly member: Member } | null {
    let best: { host: SimHost; member: Member } | null = null;
    for (const one of this.members()) {
      // A frozen agent must not be queried: `status()` makes its Raft replica read the clock and act on it.
      if (one.host.agent_frozen) continue;
      const status = one.member.replica.status();
      if (status.role !== 'leader' || !status.established) continue;
      if (best === null || status.term > best.member.replica.status().term) best = one;
    }
    return best;
  }

  async found(): Promise<void> {
    const first = this.hosts[0]!;
    first.powerOn();
    await this.until('the first agent', 60_000, () => first.agent?.up === true);
    const { lease, candidate_pool_size, postcopy = false } = this.options;
    const founding = first.agent!.found({
      cluster_name,
      node_name: first.name,
      primary_ip: first.ip,
      ...first.network_settings,
      master_ip,
      master_netdev: 'eth0',
      master_netmask: 16,
      enabled_hypervisors: ['fake'],
      enabled_disk_templates: templates,
      file_storage_dir: file_dir,
      shared_file_storage_dir: shared_dir,
      nicparams: {},
      hvparams: postcopy ? { fake: { migration_caps: postcopy_capability } } : {},
      // Hosts are lost constantly in the simulation, and no operator would undrain them, so automatic
      // draining is off.
      ha: { lease, drain_after_losses: 0 },
      candidate_pool_size,
      ipolicy: loose_ipolicy,
    });
    await this.done('founding', 30_000, founding);
    await this.until(
      'the founded cluster',
      30_000,
      () => this.leader()?.member.state.get('cluster', 'cluster') !== undefined,
    );
    if (this.options.drbd) await this.#enableDrbd(first);
  }

  async #enableDrbd({ agent, member }: SimHost): Promise<void> {
    const ops = [
      { OP_ID: 'OP_CLUSTER_SET_PARAMS', drbd_enabled: true, vg_name: 'xenvg' },
      { OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_disk_templates: [...templates, 'drbd'] },
    ];
    await this.done(
      'the job that enables DRBD',
      30_000,
      agent!.call('submit', { request_id: 'enable-drbd', jobs: [{ ops }] }),
    );
    await this.until('DRBD to be enabled', 30_000, () => member!.state.list('jobs')[0]?.status === 'success');
  }

  /**
   * Joins all other hosts: one at a time in a small cluster, like an operator, and in batches in a large one,
   * like a script.
   */
  async joinAll(): Promise<void> {
    const rest = this.hosts.slice(1);
    const at_a_time = rest.length > max_joined_singly ? join_batch : 1;
    for (let at = 0; at < rest.length; at += at_a_time) await this.join(...rest.slice(at, at + at_a_time));
  }

  /** Joins the hosts concurrently, each with its own join token. */
  async join(...hosts: readonly SimHost[]): Promise<void> {
    const names = hosts.map((host) => host.name).join(' ');
    for (const host of hosts) host.powerOn();
    await this.until(`the agent of ${names}`, 60_000, () => hosts.every((host) => host.agent?.up === true));
    const params = { expires_s: 3600, master_capable: true, vm_capable: true };
    const join = async (host: SimHost) => {
      const made = await this.hosts[0]!.agent!.call('token.create', {
        ...params,
        ...(host.secondary_ip && { settings: host.network_settings }),
      });
      await host.agent!.join((made as { token: string }).token);
    };
    await this.done(`${names} to join`, 60_000, Promise.all(hosts.map(join)));
    const knowsItself = ({ member }: SimHost) => member?.state.get('nodes', member.node_uuid) !== undefined;
    await this.until(`the configuration on ${names}`, 60_000, () => hosts.every(knowsItself));
    this.marks.hit('host joined', hosts.length);
  }
}
