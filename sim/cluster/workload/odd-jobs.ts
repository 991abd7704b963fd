/**
 * The occasional jobs that operators submit in addition to the everyday ones (workload.ts): changing disks,
 * reinstalling the OS, changing the lease time, suspending automatic failover (`ha disarm`), and draining a
 * node for a while. They use separate random generators.
 */
import { isReplicated } from '../../../src/config/disk-templates.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { Act, Acts } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';
import { sim_os } from '../host/sim-drivers.ts';

const odd_salt = 0x0dd7;
const drain_salt = 0xd4a1;
const instance_chance = 0.75;

export class OddJobs {
  readonly #cluster: SimCluster;
  readonly #acts: Acts;
  readonly #knobs: Knobs;
  /** The probability that an everyday job is accompanied by one of these. */
  readonly #chance: number;
  readonly #drains: Knobs;
  readonly #drain_chance: number;
  #requests = 0;

  constructor(cluster: SimCluster, acts: Acts) {
    this.#cluster = cluster;
    this.#acts = acts;
    this.#knobs = new Knobs(cluster.options.seed ^ odd_salt);
    this.#chance = this.#knobs.maybe(0.5, () => this.#knobs.range(0.02, 0.25), 0);
    this.#drains = new Knobs(cluster.options.seed ^ drain_salt);
    this.#drain_chance = this.#drains.maybe(0.25, () => this.#drains.range(0.01, 0.06), 0);
  }

  perhaps(): void {
    if (this.#drains.chance(this.#drain_chance)) this.#drain();
    if (!this.#knobs.chance(this.#chance)) return;
    const instances = this.#cluster.leader()?.member.state.list('instances') ?? [];
    if (instances.length === 0) return;
    if (this.#knobs.chance(instance_chance)) this.#toInstance(this.#knobs.pick(instances).name);
    else this.#toCluster();
  }

  /** Runs `skein node drain`, and later `undrain`, even if the drain has not finished by then. */
  #drain(): void {
    const node_name = this.#drains.pick(this.#cluster.hosts).name;
    this.#submit({ OP_ID: 'OP_NODE_EVACUATE', node_name, mode: 'primary-only', skein_drain: true });
    this.#acts.after(this.#drains.range(2_000, 90_000), () =>
      this.#submit({ OP_ID: 'OP_NODE_UNDRAIN', node_name }),
    );
  }

  #toInstance(instance_name: string): void {
    const knobs = this.#knobs;
    const host = knobs.pick(this.#cluster.hosts).name;
    const down = { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name, timeout: knobs.integer(0, 20) };
    const up = { OP_ID: 'OP_INSTANCE_STARTUP', instance_name };
    const disk_template = knobs.pick([
      'file',
      'sharedfile',
      'mirror',
      ...(this.#cluster.options.drbd ? ['drbd'] : []),
    ]);
    const convert = {
      OP_ID: 'OP_INSTANCE_SET_PARAMS',
      instance_name,
      disk_template,
      ...(isReplicated(disk_template) ? { remote_node: host } : {}),
    };
    this.#submit(
      ...knobs.pick([
        [{ OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name, disk: 0, amount: knobs.integer(1, 32) }],
        [down, convert, up],
        [down, { OP_ID: 'OP_INSTANCE_REINSTALL', instance_name, os_type: sim_os }, up],
        [down, { OP_ID: 'OP_INSTANCE_RECREATE_DISKS', instance_name }, up],
        [
          {
            OP_ID: 'OP_INSTANCE_MOVE',
            instance_name,
            target_node: host,
            shutdown_timeout: knobs.integer(0, 20),
          },
        ],
        [{ OP_ID: 'OP_INSTANCE_VERIFY_DISKS', instance_name }],
      ]),
    );
  }

  #toCluster(): void {
    const knobs = this.#knobs;
    const host = knobs.pick(this.#cluster.hosts).name;
    const times = knobs.pick([0.6, 1, 2, 6]);
    const usual_ms = this.#cluster.options.lease === 'scaled' ? 2_000 : 10_000;
    const minutes = knobs.integer(1, 5);
    switch (knobs.pick(['leases', 'leases', 'disarm'] as const)) {
      case 'leases':
        this.#submit({ OP_ID: 'OP_CLUSTER_SET_PARAMS', ha: { lease_ms: times * usual_ms } });
        return;
      case 'disarm':
        this.#perform({ do: 'disarm', host, for_s: 60 * minutes });
        if (knobs.chance(0.7))
          this.#acts.after(knobs.range(5_000, 60_000 * minutes), () => this.#perform({ do: 'arm', host }));
    }
  }

  #submit(...ops: { readonly OP_ID: string; readonly [name: string]: unknown }[]): void {
    this.#requests += 1;
    this.#perform({ do: 'submit', request: `odd-job-${this.#requests}`, ops });
  }

  #perform(act: Act): void {
    this.#acts.perform(act);
  }
}
