/**
 * A simulated cluster that balances by load. Simulated agents do not monitor, so this samples their guests
 * into real histories, which the leader then reads over the mesh.
 */
import assert from 'node:assert/strict';
import type { StateView } from '../../../src/config/api.ts';
import type { OpInput } from '../../../src/config/model.ts';
import type { Member } from '../../../src/node/base/member-types.ts';
import { fine_step_s, Histories } from '../../../src/node/services/monitor/history.ts';
import { ownPeriodParts } from '../../../src/node/services/monitor/measured-load.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import type { Turn } from '../virtual-time.ts';
import { RecipeJobs } from '../workload/recipe-jobs.ts';
import { quietOptions } from './quiet-cluster.ts';

/** Returns the CPUs that a guest uses, of the 16 of its host, or null if it gives no sample. */
export type Load = (guest: string, host: string, minute: number) => number | null;

export interface Attempt {
  readonly guest: string;
  readonly time_s: number;
}

export class LoadedCluster {
  readonly cluster: SimCluster;
  /** The migrations that were begun, by job. */
  readonly attempts: Map<number, Attempt> = new Map();
  readonly #histories = new WeakMap<Member, Histories>();
  #jobs: RecipeJobs | null = null;

  constructor(seed: number, turn: Turn, migrations_fail = 0) {
    const options = quietOptions(seed, 3, turn, new Trace());
    this.cluster = new SimCluster({ ...options, habits: { ...options.habits, migrations_fail } });
  }

  get state(): StateView {
    return (this.cluster.leader() ?? this.cluster.members()[0]!).member.state;
  }

  /** @param hosts For each host, the memory of its guests in GiB. Those of n1 are named a0, a1 and so on. */
  async start(hosts: readonly (readonly number[])[]): Promise<void> {
    const { cluster } = this;
    await cluster.found();
    await cluster.joinAll();
    await cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);
    await cluster.run(5_000);
    this.#jobs = new RecipeJobs(cluster, new Acts(cluster));
    for (const [host, sizes] of hosts.entries())
      for (const [at, gib] of sizes.entries())
        await this.finish({
          OP_ID: 'OP_INSTANCE_CREATE',
          mode: 'create',
          instance_name: `${'abc'[host]}${at}`,
          disk_template: 'sharedfile',
          disks: [{ size: 8 }],
          nics: [],
          beparams: { maxmem: gib * 1024, minmem: gib * 1024, vcpus: 8 },
          pnode: `n${host + 1}`,
          no_install: true,
          ignore_ipolicy: true,
        });
    await this.finish({
      OP_ID: 'OP_CLUSTER_SET_PARAMS',
      balancing: { measured_load: true, moves_per_hour: 60 },
    });
  }

  /** Runs a job that must succeed, and returns its result. */
  async finish(op: OpInput): Promise<unknown> {
    const request = this.#jobs!.submit([op]);
    const job = () => this.state.list('jobs').find(({ request_id }) => request_id === request);
    await this.cluster.until(op.OP_ID, 120_000, () => Boolean(job()?.end_timestamp));
    const { status, result } = job()!.ops[0]!;
    assert.equal(status, 'success', JSON.stringify(result));
    return result;
  }

  hostOf(guest: string): string {
    const { owner } = this.state.list('instances').find(({ name }) => name === guest)!;
    return this.state.get('nodes', owner.node)!.name;
  }

  async pass(minutes: number, load: Load): Promise<void> {
    for (let passed_s = 0; passed_s < 60 * minutes; passed_s += fine_step_s) {
      for (const { host, member } of this.cluster.members()) {
        const histories = this.#historiesOf(member);
        for (const { uuid, name } of this.state.list('instances')) {
          if (!this.cluster.oracles.hostsRunning(uuid).has(host.name)) continue;
          const cores = load(name, host.name, passed_s / 60);
          const cpu_cores = cores && (cores * this.cluster.knobs.integer(90, 110)) / 100;
          histories.add(uuid, ['cpu_cores'], member.env.wall_s(), { cpu_cores });
        }
      }
      await this.cluster.run(fine_step_s * 1000);
      for (const { id, ops, received_timestamp: time_s } of this.state.list('jobs')) {
        const { OP_ID, instance_name, allow_failover } = ops[0]!.input;
        assert.ok(OP_ID !== 'OP_INSTANCE_FAILOVER' && !allow_failover, 'only live migrations');
        if (OP_ID === 'OP_INSTANCE_MIGRATE') this.attempts.set(id, { guest: String(instance_name), time_s });
      }
    }
  }

  #historiesOf(member: Member): Histories {
    const known = this.#histories.get(member);
    if (known !== undefined) return known;
    const histories = new Histories();
    this.#histories.set(member, histories);
    member.mesh.handle('usage.load-periods', async () => ownPeriodParts(histories, member.env.wall_s()));
    return histories;
  }
}
