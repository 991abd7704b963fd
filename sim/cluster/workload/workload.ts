/**
 * The everyday workload of a random run: jobs of many kinds, submitted by clients on any host while faults
 * happen. A client that does not know whether its job was accepted retries on another host with the same
 * request ID, and must get the same job.
 */
import { isReplicated } from '../../../src/config/disk-templates.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { Acts } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';
import { sim_os } from '../host/sim-drivers.ts';
import type { SimHost } from '../host/sim-host.ts';
import type { Calm } from '../runs/calm.ts';
import type { RunOptions } from '../runs/run-seed.ts';
import { OddJobs } from './odd-jobs.ts';

type Op = { readonly OP_ID: string; readonly [name: string]: unknown };

export interface WorkKnobs {
  /** Mean time between two jobs, in ms. */
  readonly every_ms: number;
  readonly instances: number;
  /** Whether nodes are added and removed during the run. */
  readonly membership: boolean;
  /** Whether tags suspend and resume the automatic repair of running instances. */
  readonly protection_changes: boolean;
  /** Chance that a request is made twice at once, through two hosts. */
  readonly asks_twice: number;
  /** Whether nodes are marked offline, or made unable to run guests, and back. */
  readonly capability: boolean;
  /** The fraction of new instances that have mirrored disks. */
  readonly mirrored: number;
  /**
   * The probability that a job is accompanied by one that moves many instances or replaces an instance's
   * secondary replicas.
   */
  readonly wholesale: number;
  /** The memory sizes from which each instance's is chosen. */
  readonly memory_mib: readonly number[];
  /**
   * The probability that an operator fails instances over manually when a host is lost, before automatic
   * repair does.
   */
  readonly rescues: number;
  /** Whether hosts have out-of-band programs, which control their power remotely. */
  readonly out_of_band: boolean;
  /**
   * Whether the cluster uses those programs to switch off an unreachable host whose guests are waiting to
   * fail over.
   */
  readonly power_off: boolean;
  /**
   * Whether hosts are away for longer than the failover timeout, with guests that need a manual confirmation
   * or a power-off to fail over (absences.ts).
   */
  readonly absences: boolean;
  /**
   * The number of clients that read and write test values to check linearizability (registers.ts), and the
   * mean time between two operations of each.
   */
  readonly register_clients: number;
  readonly register_every_ms: number;
}

/** Memory sizes, some so large that only one such instance fits on a host. */
const large_mib = [256, 8_192, 24_576, 40_960];
const later_salt = 0x20b5;
const mirror_salt = 0x2d15;
const register_salt = 0x4e61;
const out_of_band_salt = 0x00b0;
const power_off_salt = 0x0ff0;
const absences_salt = 0xab5e;
const wholesale_salt = 0x3a1e;

export function drawWork(
  knobs: Knobs,
  nodes: number,
  { protection_changes, seed }: Pick<RunOptions, 'protection_changes' | 'seed'>,
  calm: Calm,
): WorkKnobs {
  const pace = calm.work;
  // These settings use separate random generators, so that adding them did not change the other settings of a
  // seed.
  const later = new Knobs(seed ^ later_salt);
  const registers = new Knobs(seed ^ register_salt);
  const mirrors = new Knobs(seed ^ mirror_salt);
  const wholesale = new Knobs(seed ^ wholesale_salt);
  const out_of_band = new Knobs(seed ^ out_of_band_salt).chance(0.5);
  const power_off = out_of_band && new Knobs(seed ^ power_off_salt).chance(0.9);
  return {
    capability: later.chance(0.3),
    mirrored: mirrors.chance(0.4) ? mirrors.range(0.2, 0.9) : 0,
    wholesale: wholesale.chance(0.5) ? wholesale.range(0.02, 0.2) : 0,
    memory_mib: later.chance(0.3) ? large_mib : [256],
    every_ms: pace * knobs.range(500, 8_000),
    instances: knobs.integer(2, 2 + 2 * Math.min(nodes, 20)),
    membership: knobs.chance(0.3),
    protection_changes,
    asks_twice: knobs.range(0, 0.2),
    rescues: knobs.range(0, 0.8),
    register_clients: registers.integer(2, 4),
    out_of_band,
    power_off,
    absences: power_off || new Knobs(seed ^ absences_salt).chance(0.25),
    register_every_ms: Math.ceil(pace * registers.range(300, 2_500)),
  };
}

/** Repair leaves an instance with this tag alone (Ganeti's autorepair). */
export const suspend_tag = 'ganeti:watcher:autorepair:suspend';
const max_hosts_added = 2;
const max_rescued = 3;
/** The fraction of new instances that use DRBD, in a cluster where it is enabled. */
const drbd_share = 0.6;

export class Workload {
  readonly #cluster: SimCluster;
  readonly #acts: Acts;
  readonly #knobs: Knobs;
  readonly #mirrors: Knobs;
  readonly #wholesale: Knobs;
  readonly #odd: OddJobs;
  readonly #settings: WorkKnobs;
  readonly #first: readonly Op[] | null;
  readonly #weights: readonly (readonly [number, () => Op | null])[];
  #on = false;
  #requests = 0;
  #hosts_added = 0;

  /** @param first The ops that create the first instances (i1, i2, …). If null, they are random. */
  constructor(cluster: SimCluster, acts: Acts, settings: WorkKnobs, first: readonly Op[] | null = null) {
    this.#cluster = cluster;
    this.#acts = acts;
    this.#knobs = new Knobs(cluster.options.seed ^ 0x3013c);
    this.#mirrors = new Knobs(cluster.options.seed ^ mirror_salt ^ 1);
    this.#wholesale = new Knobs(cluster.options.seed ^ wholesale_salt ^ 1);
    this.#settings = first === null ? settings : { ...settings, instances: Math.max(1, first.length) };
    this.#first = first;
    this.#odd = new OddJobs(cluster, acts);
    const kinds: readonly (readonly [number, () => Op | null])[] = [
      [6, () => this.#create(this.#instance())],
      [5, () => ({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: this.#instance() })],
      [
        4,
        () => ({ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: this.#instance(), timeout: this.#seconds() }),
      ],
      [
        5,
        () => ({
          OP_ID: 'OP_INSTANCE_FAILOVER',
          instance_name: this.#instance(),
          shutdown_timeout: this.#seconds(),
        }),
      ],
      [
        4,
        () => ({
          OP_ID: 'OP_INSTANCE_MIGRATE',
          instance_name: this.#instance(),
          allow_failover: this.#knobs.chance(0.3),
          ...this.#knobs.pick([{}, {}, { mode: 'non-live' }]),
        }),
      ],
      [
        3,
        () => ({
          OP_ID: 'OP_INSTANCE_REMOVE',
          instance_name: this.#instance(),
          shutdown_timeout: this.#seconds(),
        }),
      ],
      [
        2,
        () => ({
          OP_ID: 'OP_INSTANCE_SET_PARAMS',
          instance_name: this.#instance(),
          beparams: { vcpus: this.#knobs.integer(1, 4) },
        }),
      ],
      [
        2,
        () => ({
          OP_ID: 'OP_INSTANCE_REBOOT',
          instance_name: this.#instance(),
          reboot_type: this.#knobs.pick(['soft', 'hard', 'full']),
          shutdown_timeout: this.#seconds(),
        }),
      ],
      [3, () => ({ OP_ID: 'OP_TAGS_SET', kind: 'instance', name: this.#instance(), tags: [this.#tag()] })],
      [2, () => ({ OP_ID: 'OP_TAGS_DEL', kind: 'instance', name: this.#instance(), tags: [this.#tag()] })],
      [2, () => ({ OP_ID: 'OP_TAGS_SET', kind: 'node', name: this.#node(), tags: [this.#tag()] })],
      [
        2,
        () => ({
          OP_ID: 'OP_TEST_DELAY',
          duration: this.#knobs.range(0, 10),
          on_nodes: [this.#node()],
          no_locks: false,
        }),
      ],
      [
        2,
        () => ({
          OP_ID: 'OP_NODE_SET_PARAMS',
          node_name: this.#node(),
          ...this.#knobs.pick([
            { drained: true },
            { drained: false },
            { master_candidate: false },
            { master_candidate: true },
            ...(this.#settings.capability
              ? [{ vm_capable: false }, { vm_capable: true }, { offline: true }, { offline: false }]
              : []),
          ]),
        }),
      ],
      [1, () => ({ OP_ID: 'OP_CLUSTER_VERIFY' })],
    ];
    // Each kind is more or less common in this run, or absent.
    this.#weights = kinds.map(([weight, make]) => [
      weight * this.#knobs.maybe(0.8, () => this.#knobs.range(0.3, 2), 0),
      make,
    ]);
  }

  start(): void {
    this.#on = true;
    const { register_clients: clients, register_every_ms: every_ms } = this.#settings;
    this.#acts.perform({ do: 'registers', clients, every_ms });
    // This bypasses `#submit`, which would consume random numbers.
    const ndparams = { oob_program: '/oob' };
    if (this.#settings.out_of_band)
      this.#acts.perform({
        do: 'submit',
        request: 'out-of-band',
        ops: [
          {
            OP_ID: 'OP_CLUSTER_SET_PARAMS',
            ndparams,
            ...(this.#settings.power_off ? { ha: { power_off: 'yes' } } : {}),
          },
        ],
      });
    const first = Array.from({ length: this.#settings.instances }, (_, nth) => this.#create(`i${nth + 1}`));
    for (const op of this.#first ?? first) this.#submit([op]);
    const next = () =>
      this.#acts.after(this.#knobs.exponential(this.#settings.every_ms), () => {
        if (!this.#on) return;
        this.#one();
        if (this.#wholesale.chance(this.#settings.wholesale)) this.#submit([this.#many()]);
        this.#odd.perhaps();
        next();
      });
    next();
    if (this.#settings.membership) this.#churn();
  }

  stop(): void {
    this.#on = false;
  }

  /**
   * Simulates an operator who sees that a host is gone and fails its instances over at once, without knowing
   * whether they still run there.
   */
  hostLost(host: SimHost): void {
    if (!this.#on || !this.#knobs.chance(this.#settings.rescues)) return;
    const state = this.#cluster.leader()?.member.state;
    const uuid = state?.list('nodes').find((node) => node.name === host.name)?.uuid;
    const here = (state?.list('instances') ?? []).filter((one) => one.owner.node === uuid);
    for (const { name } of here.slice(0, max_rescued))
      this.#acts.after(this.#knobs.range(500, 8_000), () => {
        if (this.#on) this.#submit([{ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: name }]);
      });
  }

  #one(): void {
    if (this.#knobs.chance(0.08)) {
      this.#cancel();
      return;
    }
    const all = this.#weights.reduce((sum, [weight]) => sum + weight, 0);
    let at = this.#knobs.range(0, all);
    for (const [weight, make] of this.#weights) {
      at -= weight;
      if (at >= 0 || weight === 0) continue;
      const op = make();
      if (op !== null) this.#submit([op]);
      return;
    }
  }

  /**
   * Returns an op that evacuates a node, balances the cluster or replaces an instance's secondary replicas.
   * It uses a separate random generator.
   */
  #many(): Op {
    const knobs = this.#wholesale;
    const node_name = knobs.pick(this.#cluster.hosts).name;
    const instances = this.#cluster.leader()?.member.state.list('instances') ?? [];
    const mirrored = instances.filter(({ disk_template }) => isReplicated(disk_template));
    const mode = knobs.pick(['primary-only', 'secondary-only', 'all']);
    const allow_restart = knobs.chance(0.5);
    const kinds: readonly Op[] = [
      { OP_ID: 'OP_NODE_EVACUATE', node_name, mode, allow_restart },
      { OP_ID: 'OP_NODE_MIGRATE', node_name },
      { OP_ID: 'OP_BALANCE_RUN', max_moves: knobs.integer(1, 5), min_gain: 0.001, allow_restart },
    ];
    if (mirrored.length === 0 || knobs.chance(0.5)) return knobs.pick(kinds);
    const instance_name = knobs.pick(mirrored).name;
    return knobs.pick([
      { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name, mode: 'replace_new_secondary' },
      {
        OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
        instance_name,
        mode: 'replace_new_secondary',
        remote_node: node_name,
        early_release: mode === 'all',
      },
      { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name, mode: 'replace_on_secondary' },
    ]);
  }

  #submit(ops: readonly Op[]): void {
    this.#requests += 1;
    const act = { do: 'submit', request: `client-${this.#requests}`, ops } as const;
    this.#acts.perform(act);
    // Simulates an impatient client, or a proxy that sends a request twice.
    if (this.#knobs.chance(this.#settings.asks_twice))
      this.#acts.after(this.#knobs.exponential(500), () => void this.#acts.perform(act));
  }

  #cancel(): void {
    const jobs =
      this.#cluster
        .leader()
        ?.member.state.list('jobs')
        .filter((job) => job.end_timestamp === null) ?? [];
    if (jobs.length === 0) return;
    const { request_id } = this.#knobs.pick(jobs);
    const { name } = this.#knobs.pick(this.#cluster.hosts);
    this.#acts.perform({ do: 'cancel', request: request_id, host: name });
  }

  /** Periodically joins a new node or removes one that has no instances. */
  #churn(): void {
    this.#acts.after(this.#knobs.range(20_000, 120_000), () => {
      if (!this.#on) return;
      if (this.#hosts_added < max_hosts_added && this.#knobs.chance(0.5)) {
        this.#hosts_added += 1;
        this.#acts.perform({ do: 'join' });
      } else {
        const state = this.#cluster.leader()?.member.state;
        const free =
          state
            ?.list('nodes')
            .filter((node) => !state.list('instances').some((one) => one.owner.node === node.uuid)) ?? [];
        if (free.length > 0 && (state?.list('nodes').length ?? 0) > 3)
          this.#submit([{ OP_ID: 'OP_NODE_REMOVE', node_name: this.#knobs.pick(free).name }]);
      }
      this.#churn();
    });
  }

  #create(instance_name: string): Op {
    const usual = this.#knobs.pick(['diskless', 'sharedfile', 'sharedfile', 'file']);
    const replicated = this.#mirrors.chance(this.#settings.mirrored) ? 'mirror' : usual;
    const disk_template =
      this.#cluster.options.drbd && this.#mirrors.chance(drbd_share) ? 'drbd' : replicated;
    const sizes = this.#settings.memory_mib;
    const memory_mib = sizes.length === 1 ? sizes[0] : this.#knobs.pick(sizes);
    const disks = disk_template === 'diskless' ? [] : [{ size: this.#knobs.integer(1, 64) }];
    // Some instances get a second disk, because each DRBD disk loses and regains its peer independently.
    if (disk_template === 'drbd' && this.#mirrors.chance(0.25)) disks.push({ size: 8 });
    return {
      OP_ID: 'OP_INSTANCE_CREATE',
      mode: 'create',
      instance_name,
      disk_template,
      disks,
      nics: [{}],
      beparams: { maxmem: memory_mib, minmem: memory_mib },
      start: this.#knobs.chance(0.9),
      ...(this.#knobs.chance(0.5) ? { no_install: true } : { os_type: sim_os }),
    };
  }

  #instance(): string {
    return `i${this.#knobs.integer(1, this.#settings.instances)}`;
  }

  #node(): string {
    return this.#knobs.pick(this.#cluster.hosts).name;
  }

  #tag(): string {
    const suspends = this.#settings.protection_changes && this.#knobs.chance(0.25);
    return suspends ? suspend_tag : `t${this.#knobs.integer(1, 5)}`;
  }

  #seconds(): number {
    return this.#knobs.integer(0, 20);
  }
}
