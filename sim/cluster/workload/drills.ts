/**
 * Drills are timed failure tests: random jobs hang in a healthy cluster, and then a host partly fails, a host
 * dies or a guest crashes. oracles/partial-failures.ts and oracles/repair.ts check the repairs.
 */
import type { Instance } from '../../../src/config/model.ts';
import { stable_ms } from '../../../src/node/cluster/ha/repair/attempts.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { Act, Acts, TimedAct } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';
import { cutsOff, partial_faults } from '../host/partial-faults.ts';
import { latestState } from '../oracles/host-fitness.ts';
import { target } from '../recipes/data.ts';
import { op } from '../recipes/recipe.ts';
import type { RecipeJobs } from './recipe-jobs.ts';

const drill_salt = 0xd411;
/**
 * The number of jobs that are queued for the victim. A repair that interrupted this many jobs one by one
 * would be late, so it has to overtake them.
 */
const long_queue = 40;
/**
 * How long job steps keep hanging after the fault, which is longer than any repair may take. Then they
 * continue, because some repairs rightly wait for them.
 */
const hang_after_fault_ms = 90_000;

/** The hosts learn in this time that their bridges reach each other, and new replicas get in sync. */
const warm_up_ms = 35_000;
/** A partial fault lasts this long after its repair, so that a needless further move would be seen. */
const linger_ms = 20_000;
/** This exceeds every limit of oracle O36. */
const verdict_ms = 300_000;
const max_tries = 3;
const storage_faults = ['full', 'hangs', 'fails'] as const;
/** No check finds these faults before a guest is started, so no prediction can know of them. */
const hidden_faults: readonly Fault[] = ['launch-fails', 'guests-die'];

type Fault = (typeof partial_faults | typeof storage_faults)[number];

/** Returns when the drills of a recorded run ended. */
export const endOfDrills = (acts: readonly TimedAct[]): number =>
  acts.findLast(({ act }) => act.do === 'reliable-guests')?.at_ms ?? 0;

export class Drills {
  readonly #cluster: SimCluster;
  readonly #acts: Acts;
  readonly #jobs: RecipeJobs;
  readonly #knobs: Knobs;
  /**
   * When each instance was last chosen as the victim. An instance that fails again too soon would be
   * restarted with a backoff.
   */
  readonly #chosen_ms = new Map<string, number>();

  constructor(cluster: SimCluster, acts: Acts, jobs: RecipeJobs) {
    this.#cluster = cluster;
    this.#acts = acts;
    this.#jobs = jobs;
    this.#knobs = new Knobs(cluster.options.seed ^ drill_salt);
  }

  /**
   * Starts new drills for `duration_ms`, and waits for the last one to end.
   * @throws Breach if an oracle is violated.
   */
  async run(duration_ms: number): Promise<void> {
    const acts = this.#acts;
    const until_ms = acts.now_ms + duration_ms;
    acts.perform({ do: 'reliable-guests', on: true });
    this.#jobs.installHooks();
    while (acts.now_ms < until_ms) {
      this.#jobs.restock();
      await this.#awaitJobs();
      const victim = this.#victim();
      if (victim !== null) await this.#drill(victim);
      else await this.#cluster.run(10_000);
    }
    acts.perform({ do: 'reliable-guests', on: false });
  }

  /**
   * Breaks a part of one host under long jobs, and then cuts the power of another. The cluster must be new.
   * Afterwards it is healthy and has no instances.
   * @throws Breach if an oracle is violated.
   */
  async runPartial(): Promise<void> {
    const [cluster, acts, knobs] = [this.#cluster, this.#acts, this.#knobs];
    acts.perform({ do: 'reliable-guests', on: true });
    this.#jobs.restock();
    const fault = await this.#breakUntilRepaired();
    if (hidden_faults.includes(fault) || knobs.chance(0.5)) {
      acts.perform({ do: 'mend' });
      await cluster.run(linger_ms);
    }
    const hosts = this.#instances().flatMap(({ uuid }) => [...cluster.oracles.hostsRunning(uuid)]);
    acts.perform({ do: 'drill-host', host: knobs.pick(hosts) });
    await this.#awaitRepairs();
    acts.perform({ do: 'mend' });
    await this.#awaitJobs();
    for (const { name } of this.#instances())
      this.#jobs.submit([op('INSTANCE_REMOVE', { instance_name: name, shutdown_timeout: 0 })]);
    await this.#awaitJobs();
    await this.#wait(verdict_ms, () => this.#isHealthy());
    acts.perform({ do: 'reliable-guests', on: false });
  }

  /** Nothing can be repaired if the victim has just given up its replica, so another fault then follows. */
  async #breakUntilRepaired(): Promise<Fault> {
    const [cluster, knobs] = [this.#cluster, this.#knobs];
    for (let tries = 1; ; tries += 1) {
      await cluster.run(warm_up_ms);
      const fault = knobs.pick<Fault>(knobs.chance(0.5) ? partial_faults : storage_faults);
      await this.#breakHost(fault);
      if (cluster.marks.count('drill: worked again despite a partial fault') > 0 || tries === max_tries)
        return fault;
      this.#acts.perform({ do: 'mend' });
    }
  }

  async #breakHost(fault: Fault): Promise<void> {
    const [cluster, acts, knobs] = [this.#cluster, this.#acts, this.#knobs];
    const of_host = partial_faults.find((one) => one === fault);
    const templates = !of_host
      ? ['mirror']
      : fault === 'guests-die'
        ? ['sharedfile']
        : ['mirror', 'sharedfile'];
    const victim = knobs.pick(this.#instances().filter((one) => templates.includes(one.disk_template)));
    this.#jobs.slowDown(knobs.pick([0.7, 1]));
    for (let left = knobs.integer(1, 4); left > 0; left -= 1) {
      this.#jobs.submitLong(knobs.chance(0.6) ? victim : knobs.pick(this.#instances()));
      await cluster.run(knobs.integer(1, 2_000));
    }
    await this.#wait(30_000, () => cluster.oracles.hostsRunning(victim.uuid).size > 0);
    const host = this.#hostOf(victim, !of_host && knobs.chance(0.3));
    acts.perform(this.#faultAct(fault, host));
    acts.perform({ do: 'drill-partial' });
    while (of_host && !cutsOff(of_host) && acts.perform({ do: 'end-guest', host }));
    await cluster.run(knobs.integer(1_000, knobs.pick([4_000, 30_000])));
    const leader = cluster.leader()?.host.name;
    if (leader !== undefined && knobs.chance(0.6)) {
      acts.perform({ do: knobs.pick(['transfer', 'kill-agent'] as const), host: leader });
      cluster.marks.hit('drill: leader changed');
    }
    await this.#wait(verdict_ms, () => cluster.partial_failures.idle);
    await cluster.run(linger_ms);
    await this.#wait(verdict_ms, () => cluster.partial_failures.idle);
  }

  #faultAct(fault: Fault, host: string): Act {
    if (fault === 'full' || fault === 'hangs') return { do: 'stall-storage', host, fault };
    if (fault !== 'fails') return { do: 'partial-fault', host, fault };
    return { do: 'copy-errors', host, on: true, keeps: true, pauses: this.#knobs.chance(0.7) };
  }

  #hostOf({ uuid }: Instance, is_secondary: boolean): string {
    const state = latestState(this.#cluster)!;
    const { owner, disks } = state.get('instances', uuid)!;
    const secondary = state.get('disks', disks[0]!)?.mirror?.nodes.find((node) => node !== owner.node);
    return state.get('nodes', (is_secondary && secondary) || owner.node)!.name;
  }

  #instances(): readonly Instance[] {
    return latestState(this.#cluster)?.list('instances') ?? [];
  }

  #isHealthy(): boolean {
    const nodes = this.#cluster.leader()?.member.state.list('nodes');
    return nodes?.every(({ health }) => health === 'member') === true;
  }

  #victim(): Instance | null {
    const isRested = (uuid: string): boolean =>
      this.#acts.now_ms - (this.#chosen_ms.get(uuid) ?? -stable_ms) >= stable_ms;
    const running = this.#instances().filter(
      ({ uuid }) => isRested(uuid) && this.#cluster.oracles.hostsRunning(uuid).size > 0,
    );
    return running.length === 0 ? null : this.#knobs.pick(running);
  }

  async #drill(victim: Instance): Promise<void> {
    const [cluster, acts, knobs] = [this.#cluster, this.#acts, this.#knobs];
    this.#jobs.slowDown(knobs.pick([0.4, 0.7, 1]));
    for (let left = knobs.integer(2, 10); left > 0; left -= 1) {
      this.#jobs.submitAny(knobs.chance(0.6) ? victim : undefined);
      await cluster.run(knobs.integer(1, 2_000));
    }
    if (knobs.chance(0.2)) {
      for (let left = long_queue; left > 0; left -= 1)
        this.#jobs.submit([op('BACKUP_CREATE', { instance_name: victim.name, target })]);
      await cluster.run(1_000);
    }
    const [host] = cluster.oracles.hostsRunning(victim.uuid);
    if (host !== undefined && this.#isHealthy() && knobs.chance(0.6))
      acts.perform({ do: 'drill-host', host });
    else acts.perform({ do: 'drill-guest', instance: victim.name });
    await this.#awaitRepairs();
    if (host !== undefined) acts.perform({ do: 'power-on', host });
    this.#chosen_ms.set(victim.uuid, acts.now_ms);
  }

  async #awaitRepairs(): Promise<void> {
    const [cluster, acts] = [this.#cluster, this.#acts];
    await this.#wait(hang_after_fault_ms, () => cluster.repairs.idle);
    acts.perform({ do: 'slow-steps', verbs: [], ms: 0 });
    await this.#wait(hang_after_fault_ms, () => cluster.repairs.idle);
    if (!cluster.repairs.idle) cluster.fail('O16: a repair still waits for a job, although no step hangs');
  }

  #awaitJobs(): Promise<void> {
    return this.#wait(30_000, () => this.#cluster.leader()?.member.state.find('jobs', 'open').length === 0);
  }

  /** Waits in whole seconds, because actions must happen at whole milliseconds. */
  async #wait(limit_ms: number, reached: () => boolean): Promise<void> {
    for (let waited_ms = 0; waited_ms < limit_ms; waited_ms += 1_000) {
      await this.#cluster.run(1_000);
      if (reached()) return;
    }
  }
}
