/**
 * Faults that wait for a rare moment and strike in it: a change of the voters, the sending of a Raft
 * snapshot, or a migration. They start the voter change or the migration themselves. Random faults hit such
 * moments too rarely to test them within a run's time budget.
 */
import type { FaultScene } from './fault-scene.ts';

const timeout_ms = 40_000;
const poll_ms = 25;
/** The longer polling interval for Raft snapshots, which take a while to send. */
const slow_poll_ms = 100;
/**
 * Network delays that make a joint Raft configuration, in which both the old and the new voters count, last
 * longer than the polling interval.
 */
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
      // This ambush is picked three times as often, because it needs a spare host and succeeds in few runs.
      ...Array.from({ length: 3 }, () => () => this.#takeLeaderBetweenConfigurations()),
      () => this.#takeLeaderSendingSnapshot(),
      () => this.#cancelMigration(),
    ])();
  }

  /**
   * Replaces a voter with another host, which needs a joint Raft configuration, and kills the leader during
   * that change.
   */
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
    this.#scene.later(timeout_ms, { do: 'delays', delays: null });
    const strike_ms = knobs.integer(0, 250);
    const power = knobs.chance(0.3);
    const down_ms = this.#scene.duration();
    const between = () =>
      (cluster.leader()?.member.replica.status().configuration.voters_outgoing.length ?? 0) > 0;
    this.#lookOut(between, poll_ms, timeout_ms, () =>
      acts.after(strike_ms, () => {
        const host = cluster.leader()?.host.name;
        if (!this.#scene.on || host === undefined) return;
        acts.perform({ do: power ? 'power-off' : 'kill-agent', host });
        if (power) this.#scene.later(down_ms, { do: 'power-on', host });
        cluster.marks.hit('fault: leader taken between configurations');
      }),
    );
  }

  /**
   * Waits until some host has been away long enough to need a Raft snapshot, and then kills the leader or
   * transfers the leadership.
   */
  #takeLeaderSendingSnapshot(): void {
    const { acts, cluster, knobs } = this.#scene;
    const what = knobs.pick(['transfer', 'kill-agent'] as const);
    const strike_ms = knobs.integer(0, 50);
    const sends = () =>
      cluster
        .leader()
        ?.member.replica.progress()
        .some(({ state }) => state === 'snapshot') === true;
    this.#lookOut(sends, slow_poll_ms, 5 * timeout_ms, () =>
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
    this.#lookOut(runs, poll_ms, timeout_ms, () =>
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
