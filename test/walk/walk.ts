/**
 * Runs the jobs of one step of the random walk, with or without a fault, and checks that each job's outcome
 * is permitted.
 */
import assert from 'node:assert/strict';
import type { Job, OpInput } from '../../src/config/model.ts';
import { sleep } from '../cluster/support.ts';
import { checkLastCopies, watchedDuring, watchLivingCopies } from './checks/last-copy.ts';
import { settle } from './checks/settle.ts';
import { Cluster, type InstanceRow, type View } from './cluster.ts';
import { Dice } from './dice.ts';
import { type Fault, inflict } from './faults.ts';
import type { Installs } from './media.ts';
import { type Instance, Model } from './model.ts';
import type { Site } from './site.ts';

export interface Operation {
  readonly name: string;
  readonly weight: number;
  /** The opcodes that this operation is meant to cover. */
  readonly opcodes: readonly string[];
  /**
   * Whether the operation applies to this site. On other sites it is removed before the random choice, so it
   * does not change their walks.
   */
  isFor?(site: Site): boolean;
  run(walk: Walk): Promise<void>;
}

export interface Expectation {
  /** The job must be refused with this message. */
  readonly refusal?: RegExp | false;
  /** The job may be refused with this message, for a reason that the model does not track. */
  readonly excuse?: RegExp;
  /**
   * Returns whether the cluster shows the job's effect. A job that a fault has interrupted may still have had
   * its effect.
   */
  readonly happened?: () => boolean | Promise<boolean>;
  /** If true, the job destroys data as it runs, so after a fault it is repeated until it succeeds. */
  readonly repeat?: boolean;
  /** Runs as soon as the job has succeeded without a fault, before the cluster is at rest. */
  readonly at_once?: () => Promise<void>;
}

const max_repeats = 8;
/** After a fault, agents need this long to connect to each other and to report their resources. */
const recovery_ms = 5_000;

/** Returns the view without the mirror states, which change without a job as replicas get in sync. */
const lasting = (view: View): View => ({
  ...view,
  instance: view.instance.map((row) => ({ ...row, mirror: null })),
});

export class Walk {
  readonly site: Site;
  readonly cluster: Cluster;
  readonly installs: Installs;
  readonly model: Model;
  /** Runs jobs at the second site, if there is one. */
  readonly second: Walk | undefined;
  readonly note: (line: string) => void;
  /** Counts the outcomes of the jobs and the kinds of faults. */
  readonly counts = new Map<string, number>();
  dice = new Dice(0, 0);
  /** The cluster's state at the end of the last job. */
  view: View = { instance: [], node: [], snapshot: [], disk: [], image: [], firewall: [], project: [] };
  /** The fault that will interrupt the next job, or null. */
  fault: Fault | null = null;
  #recovered_at = 0;
  readonly #durations_ms = new Map<string, number>();

  constructor(site: Site, installs: Installs, note: (line: string) => void) {
    this.installs = installs;
    this.site = site;
    this.model = new Model(site.most_instances);
    this.cluster = new Cluster(site);
    this.note = note;
    this.second = site.second && new Walk(site.second, installs, (line) => note(`on dr: ${line}`));
  }

  has(name: string): boolean {
    return this.view.instance.some((row) => row.name === name);
  }

  row({ name }: Pick<Instance, 'name'>): InstanceRow {
    return this.view.instance.find((row) => row.name === name) ?? assert.fail(`instance ${name} is gone`);
  }

  /** Resolves to true if the job has had its effect. The cluster is at rest afterwards. */
  async job(op: OpInput, expectation: Expectation = {}): Promise<boolean> {
    for (let round = 0; round < max_repeats; round += 1) {
      const end = await this.#attempt(op, expectation);
      const happened = (await expectation.happened?.()) ?? end === 'succeeded';
      if (end === 'succeeded') assert.ok(happened, `${op.OP_ID} succeeded without its effect`);
      if (end === 'refused' && round === 0) return false;
      if (happened || !expectation.repeat) return happened;
      await this.allHealthy();
    }
    assert.fail(`${op.OP_ID} failed ${max_repeats} times`);
  }

  /**
   * Runs the jobs that prepare an operation without a fault, and keeps the fault for the operation's main
   * job.
   */
  async calmly(prepare: () => Promise<void>): Promise<void> {
    const { fault } = this;
    this.fault = null;
    await prepare();
    this.fault = fault;
  }

  /**
   * Waits until all nodes are healthy. A node that was lost accepts no new work for some time after its
   * return.
   */
  async allHealthy(): Promise<void> {
    this.view = await settle(this.cluster, { all_healthy: true });
  }

  /** @param watched The instances whose last copies are checked during the fault. */
  async strike(fault: Fault, instance?: unknown, watched: readonly Instance[] = []): Promise<void> {
    const primary = this.view.instance.find(({ name }) => name === instance)?.pnode;
    const leader = this.view.node.find(({ master }) => master)?.name ?? this.site.nodes[0]!;
    const { victim, kind } = fault;
    const node = typeof victim === 'object' ? victim.node : (victim === 'primary' && primary) || leader;
    this.note(`${kind}: ${node}${node === leader ? ', the leader' : ''}`);
    this.#count(kind);
    await inflict(this.site, this.cluster, fault, node, () => watchLivingCopies(this, watched, node));
    await checkLastCopies(this, watched);
    this.#recovered_at = Date.now() + recovery_ms;
  }

  /**
   * Returns a value that changes whenever a node is lost or the leader changes. On a busy machine, that also
   * happens without a fault.
   */
  async era(): Promise<string> {
    const { term } = await this.cluster.call('raft.status', {});
    const nodes = await this.cluster.rows('node');
    return JSON.stringify([term, nodes.map(({ health, health_since }) => [health, health_since])]);
  }

  #count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  async #run(op: OpInput, fault: Fault | null): Promise<Job> {
    const watched = fault === null ? [] : watchedDuring(this, op);
    const started = Date.now();
    const id = await this.cluster.submit(op);
    if (fault !== null) {
      await sleep(fault.moment * (this.#durations_ms.get(op.OP_ID) ?? 500));
      const target = op['target_node'] ?? op['remote_node'];
      const victim =
        fault.victim === 'target' && typeof target === 'string' ? { node: target } : fault.victim;
      await this.strike({ ...fault, victim }, op['instance_name'], watched);
    }
    const job = await this.cluster.call('job.watch', { job: id });
    await checkLastCopies(this, watched);
    if (fault === null && job.status === 'success') this.#durations_ms.set(op.OP_ID, Date.now() - started);
    return job;
  }

  async #attempt(
    op: OpInput,
    { refusal, excuse, at_once }: Expectation,
  ): Promise<'succeeded' | 'refused' | 'failed'> {
    const { OP_ID, ...params } = op;
    const fault = refusal ? null : this.fault;
    this.fault = null;
    this.note(`${OP_ID} ${JSON.stringify(params)}`);
    const [before, era] = [this.view, await this.era()];
    const was_calm =
      Date.now() > this.#recovered_at && before.node.every(({ health }) => health === 'member');
    const job = await this.#run(op, fault);
    const result = JSON.stringify(job.ops[0]!.result);
    const end = job.status === 'success' ? 'succeeded' : /OpPrereqError/.test(result) ? 'refused' : 'failed';
    if (end !== 'succeeded') this.note(`job ${job.id} ${end}: ${result}`);
    this.#count(end);
    if (end === 'succeeded' && fault === null) await at_once?.();
    this.view = await settle(this.cluster);

    const is_calm = fault === null && was_calm && era === (await this.era());
    if (end === 'succeeded') assert.ok(!refusal, `job ${job.id} succeeded, but must be refused: ${refusal}`);
    else if (is_calm) {
      const is_expected = [refusal, excuse].some((text) => text instanceof RegExp && text.test(result));
      assert.ok(is_expected, `job ${job.id} ${end} without a fault: ${result}`);
      assert.deepEqual(
        lasting(this.view),
        lasting(before),
        `job ${job.id} was refused, but has changed something`,
      );
    }
    // A job that a fault has ended may leave an instance stopped that it meant to start again.
    if (!is_calm && end !== 'succeeded')
      for (const instance of this.model.running)
        if (this.has(instance.name)) instance.is_running = this.row(instance).admin_up;
    return end;
  }
}
