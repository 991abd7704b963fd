/**
 * Simulates the clients and operators that send requests to agents, including their retries. Each request has
 * its own random generator.
 * - A client that does not know whether its job was accepted retries on another host with the same request
 *   ID.
 * - An operator who recovers a cluster runs the command of docs/internals/consensus.md once.
 * - An operator whose new host is in the configuration but has not finished joining keeps retrying, each time
 *   with a new token.
 */

import type { OpInput } from '../../../src/config/model.ts';
import { opcodes } from '../../../src/ops/opcodes/registry.ts';
import { Knobs } from '../../kit/knobs.ts';
import { seedOf } from '../../kit/seed.ts';
import { cluster_name, type SimCluster } from '../cluster.ts';
import type { SimHost } from '../host/sim-host.ts';

const max_attempts = 6;

export class Clients {
  /** The host that the last refused recovery has named as having a newer Raft log, or null. */
  advised_survivor: string | null = null;
  readonly #cluster: SimCluster;
  /** How often each request was made so far. */
  readonly #asked = new Map<string, number>();
  #under_way = 0;
  #joins = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Whether no client is waiting for an answer. */
  get idle(): boolean {
    return this.#under_way === 0;
  }

  /** @param by If set, the client asks only this host, and only once. */
  submit(request: string, ops: readonly OpInput[], by: string | null): void {
    const times = (this.#asked.get(request) ?? 0) + 1;
    this.#asked.set(request, times);
    this.#cluster.note('client', `${request} ${JSON.stringify(ops)}`);
    for (const op of ops) this.#checkParameters(request, op);
    const knobs = new Knobs(seedOf(this.#cluster.options.seed, `${request} ${times}`));
    this.#track(this.#ask(request, ops, knobs, by));
  }

  cancel(request: string, host: SimHost): void {
    const jobs = this.#cluster.leader()?.member.state.list('jobs') ?? [];
    const job = jobs.find(({ request_id, ops }) => [request_id, ops[0]?.input.OP_ID].includes(request))?.id;
    if (job === undefined) return;
    this.#cluster.note('client', `cancels job ${job}`);
    // The call may fail because the job has ended or the host is down.
    host.agent
      ?.call('job.cancel', { job })
      .catch((error: Error) => this.#cluster.note('client', `cancel of ${job}: ${error.message}`));
  }

  hold(request: string, host: SimHost, why: string | null): void {
    const jobs = host.member?.state.list('jobs') ?? [];
    const job = jobs.find((one) => one.request_id === request)?.id;
    if (job !== undefined) this.tell(host, 'job.hold', { job, why });
  }

  /** Powers the host on and joins it to the cluster. */
  join(host: SimHost | undefined): void {
    this.#joins += 1;
    const knobs = new Knobs(seedOf(this.#cluster.options.seed, `join ${this.#joins}`));
    if (host !== undefined) this.#track(this.#join(host, knobs));
  }

  /** Runs an operator's procedure of several commands, with its own random generator. */
  operate(what: string, work: (knobs: Knobs) => Promise<void>): void {
    const times = (this.#asked.get(what) ?? 0) + 1;
    this.#asked.set(what, times);
    this.#track(work(new Knobs(seedOf(this.#cluster.options.seed, `${what} ${times}`))));
  }

  /** Recovers the cluster on this surviving host, unless its agent refuses. */
  recover(host: SimHost, off: readonly string[]): void {
    const kept = new Set(host.member?.state.list('jobs').map(({ id }) => id));
    this.#cluster.oracles.recovering(kept);
    this.tell(host, 'cluster.recover', { cluster_name, off }, (message) => {
      this.advised_survivor = /^(\S+) has a newer Raft log/.exec(message)?.[1] ?? null;
    });
  }

  /** Calls a method on one host's agent, once. `refused` receives the error message if the call fails. */
  tell(
    host: SimHost,
    method: string,
    params: Record<string, unknown>,
    refused?: (message: string) => void,
  ): void {
    const { agent } = host;
    if (agent === null) return;
    this.#cluster.note('operator', `${method} on ${host.name} ${JSON.stringify(params)}`);
    const note = (what: string) => this.#cluster.note('operator', `${method} on ${host.name}: ${what}`);
    this.#track(
      agent.call(method, params).then(
        () => note('done'),
        (error: Error) => {
          note(error.message);
          refused?.(error.message);
        },
      ),
    );
  }

  /**
   * Fails the run if an op has invalid parameters. The API would accept them, and the job would then fail
   * unnoticed and test nothing.
   */
  #checkParameters(request: string, op: OpInput): void {
    try {
      opcodes.get(op.OP_ID)?.parse(op);
    } catch (error) {
      this.#cluster.fail(`the request ${request} is invalid: ${op.OP_ID}: ${(error as Error).message}`);
    }
  }

  #track(act: Promise<void>): void {
    this.#under_way += 1;
    act
      .catch((error: Error) => this.#cluster.fail(`a client failed: ${error.stack}`))
      .finally(() => {
        this.#under_way -= 1;
      });
  }

  async #ask(request_id: string, ops: readonly OpInput[], knobs: Knobs, by: string | null): Promise<void> {
    const cluster = this.#cluster;
    for (let attempt = 1; attempt <= max_attempts; attempt += 1) {
      const drawn = knobs.pick(cluster.hosts);
      const host = by === null ? drawn : (cluster.hosts.find((one) => one.name === by) ?? drawn);
      if (attempt > 1) cluster.marks.hit('submit repeated');
      try {
        if (host.agent === null) throw new Error(`${host.name} is down`);
        const generation = host.member?.file.generation ?? 0;
        const { jobs } = (await host.agent.call('submit', { request_id, jobs: [{ ops }] })) as {
          jobs: number[];
        };
        cluster.note('client', `${request_id} is job ${jobs[0]}`);
        cluster.oracles.jobAcknowledged(jobs[0]!, request_id, generation);
        return;
      } catch (error) {
        const { code = '', message } = error as { code?: string; message: string };
        cluster.note('client', `${request_id} by ${host.name}: ${message}`);
        if (code === 'invalid') cluster.fail(`the request ${request_id} is invalid: ${message}`);
        if (code === 'invalid' || by !== null) return;
      }
      await cluster.time.sleep(knobs.range(50, 4_000));
    }
  }

  async #join(host: SimHost, knobs: Knobs): Promise<void> {
    const cluster = this.#cluster;
    host.powerOn();
    for (let attempt = 1; attempt <= max_attempts || this.#isHalfIn(host); attempt += 1) {
      await cluster.time.sleep(knobs.range(1_000, 10_000));
      if (host.member !== null || host.lost) return;
      // The host has joined, and its agent is about to start as part of the cluster.
      if (host.membership.count > 0) continue;
      try {
        const by = knobs.pick(cluster.hosts);
        if (by.agent === null || host.agent?.up !== true) throw new Error('a host is down');
        const asked = {
          expires_s: 3600,
          master_capable: true,
          vm_capable: true,
          ...(host.secondary_ip && { settings: host.network_settings }),
        };
        const made = (await by.agent.call('token.create', asked)) as { token: string };
        await host.agent.join(made.token);
        cluster.marks.hit('host joined');
        return;
      } catch (error) {
        cluster.note('client', `join of ${host.name}: ${(error as Error).message}`);
      }
    }
  }

  /**
   * Returns whether the host has not saved its cluster membership, although the configuration lists it as a
   * node, or may list it.
   */
  #isHalfIn(host: SimHost): boolean {
    const nodes = this.#cluster.leader()?.member.state.list('nodes');
    return host.membership.count === 0 && nodes?.some(({ peer_id }) => peer_id === host.peer_id) !== false;
  }
}
