/**
 * Faults that bring about the moment which they then strike in: a change of the voters, a migration. Chance
 * alone meets such moments too seldom for a budget to prove anything about them.
 */
import type { FaultScene } from './fault-scene.ts';

const patience_ms = 40_000;
const look_every_ms = 25;
/** A snapshot takes its time in runs that need any. */
const seldom_ms = 100;
/** So slow that the members are between two configurations for longer than it takes to look. */
const slow = { least_ms: 10, mean_ms: 40 };

export class Ambushes {
  readonly #scene: FaultScene;
  #requests = 0;

  constructor(scene: FaultScene) {
    this.#scene = scene;
  }

  lay(): void {
    const { knobs } = this.#scene;
    knobs.pick([
      // Thrice as often: it needs a host to spare, and meets its moment in few runs.
      ...Array.from({ length: 3 }, () => () => this.#takeLeaderBetweenConfigurations()),
      () => this.#takeLeaderSendingSnapshot(),
      () => this.#cancelMigration(),
    ])();
  }

  /** Another host is to vote in place of one that does: both change at once, by a joint configuration. */
  #takeLeaderBetweenConfigurations(): void {
    const { acts, cluster, knobs } = this.#scene;
    const leader = cluster.leader();
    const voters = leader?.member.replica.status().configuration.voters ?? [];
    const nodes = leader?.member.state.list('nodes') ?? [];
    const others = nodes.filter(({ member, name }) => voters.includes(member) && name !== leader?.host.name);
    if (others.length === 0 || nodes.length === voters.length) return;
    for (const { name: node_name, master_candidate } of nodes)
      if (!master_candidate) this.#submit({ OP_ID: 'OP_NODE_SET_PARAMS', node_name, master_candidate: true });
    const node_name = knobs.pick(others).name;
    this.#submit({ OP_ID: 'OP_NODE_SET_PARAMS', node_name, master_candidate: false });
    acts.perform({ do: 'delays', delays: slow });
    this.#scene.later(patience_ms, { do: 'delays', delays: null });
    const strike_ms = knobs.integer(0, 250);
    const power = knobs.chance(0.3);
    const down_ms = this.#scene.duration();
    const between = () =>
      (cluster.leader()?.member.replica.status().configuration.voters_outgoing.length ?? 0) > 0;
    this.#lookOut(between, look_every_ms, patience_ms, () =>
      acts.after(strike_ms, () => {
        const host = cluster.leader()?.host.name;
        if (!this.#scene.on || host === undefined) return;
        acts.perform({ do: power ? 'power-off' : 'kill-agent', host });
        if (power) this.#scene.later(down_ms, { do: 'power-on', host });
        cluster.marks.hit('fault: leader taken between configurations');
      }),
    );
  }

  /** Some host will have been away for long enough to need one. */
  #takeLeaderSendingSnapshot(): void {
    const { acts, cluster, knobs } = this.#scene;
    const what = knobs.pick(['transfer', 'kill-agent'] as const);
    const strike_ms = knobs.integer(0, 50);
    const sends = () =>
      cluster
        .leader()
        ?.member.replica.progress()
        .some(({ state }) => state === 'snapshot') === true;
    this.#lookOut(sends, seldom_ms, 5 * patience_ms, () =>
      acts.after(strike_ms, () => {
        const host = cluster.leader()?.host.name;
        if (this.#scene.on && host !== undefined) acts.perform({ do: what, host });
      }),
    );
  }

  #cancelMigration(): void {
    const { cluster, knobs } = this.#scene;
    const up = cluster
      .leader()
      ?.member.state.list('instances')
      .filter(({ admin_state }) => admin_state === 'up');
    if (up === undefined || up.length === 0) return;
    const request = this.#submit({ OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: knobs.pick(up).name });
    const cancel_ms = knobs.integer(0, 3_000);
    const host = knobs.pick(cluster.hosts).name;
    const runs = () =>
      cluster
        .leader()
        ?.member.state.list('jobs')
        .some((job) => job.request_id === request && job.status === 'running') === true;
    this.#lookOut(runs, look_every_ms, patience_ms, () =>
      this.#scene.later(cancel_ms, { do: 'cancel', request, host }),
    );
  }

  #submit(op: { readonly OP_ID: string; readonly [name: string]: unknown }): string {
    this.#requests += 1;
    const request = `ambush-${this.#requests}`;
    this.#scene.acts.perform({ do: 'submit', request, ops: [op] });
    return request;
  }

  #lookOut(met: () => boolean, every_ms: number, for_ms: number, strike: () => void): void {
    const { acts } = this.#scene;
    const until_ms = acts.now_ms + for_ms;
    const look = () => {
      if (!this.#scene.on || acts.now_ms > until_ms) return;
      if (met()) strike();
      else acts.after(every_ms, look);
    };
    look();
  }
}
