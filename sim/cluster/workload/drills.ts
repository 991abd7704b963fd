/**
 * Drills are timed failure tests: random jobs hang in a healthy cluster, and then one host dies or one guest
 * crashes. oracles/repair.ts checks that the guests are repaired in time.
 */
import type { Instance } from '../../../src/config/model.ts';
import { stable_ms } from '../../../src/node/cluster/ha/repair/attempts.ts';
import { Knobs } from '../../kit/knobs.ts';
import type { Acts } from '../acts.ts';
import type { SimCluster } from '../cluster.ts';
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
    acts.perform({ do: 'reliable-starts', on: true });
    this.#jobs.installHooks();
    while (acts.now_ms < until_ms) {
      this.#jobs.restock();
      await this.#wait(30_000, () => this.#cluster.leader()?.member.state.find('jobs', 'open').length === 0);
      const victim = this.#victim();
      if (victim !== null) await this.#drill(victim);
      else await this.#cluster.run(10_000);
    }
    acts.perform({ do: 'reliable-starts', on: false });
  }

  #victim(): Instance | null {
    const instances = this.#cluster.leader()?.member.state.list('instances') ?? [];
    const isRested = (uuid: string): boolean =>
      this.#acts.now_ms - (this.#chosen_ms.get(uuid) ?? -stable_ms) >= stable_ms;
    const running = instances.filter(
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
    const is_healthy = cluster
      .leader()
      ?.member.state.list('nodes')
      .every(({ health }) => health === 'member');
    if (host !== undefined && is_healthy && knobs.chance(0.6)) acts.perform({ do: 'drill-host', host });
    else acts.perform({ do: 'drill-guest', instance: victim.name });
    await this.#wait(hang_after_fault_ms, () => cluster.repairs.idle);
    acts.perform({ do: 'slow-steps', verbs: [], ms: 0 });
    await this.#wait(hang_after_fault_ms, () => cluster.repairs.idle);
    if (!cluster.repairs.idle) cluster.fail('O16: a repair still waits for a job, although no step hangs');
    if (host !== undefined) acts.perform({ do: 'power-on', host });
    this.#chosen_ms.set(victim.uuid, acts.now_ms);
  }

  /** Waits in whole seconds, because actions must happen at whole milliseconds. */
  async #wait(limit_ms: number, reached: () => boolean): Promise<void> {
    for (let waited_ms = 0; waited_ms < limit_ms; waited_ms += 1_000) {
      await this.#cluster.run(1_000);
      if (reached()) return;
    }
  }
}
