/**
 * Counts rare states in which several rules apply at once, such as a change of leader in the middle of a
 * failover. It looks for them when a leader is elected, and when a host's supervisor process (the keeper)
 * thaws a frozen guest. It only counts them for the run's summary, and checks nothing.
 */
import type { StateView } from '../../src/config/api.ts';
import type { Step } from '../../src/config/model.ts';
import type { Member } from '../../src/node/base/member-types.ts';
import type { SimCluster } from './cluster.ts';
import type { SimHost } from './host/sim-host.ts';
import type { Mark } from './mark-names.ts';

/** A Raft snapshot transfer that was seen this recently counts as still in progress. */
const recent_ms = 400;

export class RareStates {
  readonly #cluster: SimCluster;
  #snapshot_ms = Number.NEGATIVE_INFINITY;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /**
   * Records whether the leader is sending a snapshot. Call this often, because the transfer has ended by the
   * time a new leader is elected.
   */
  look(): void {
    const progress = this.#cluster.leader()?.member.replica.progress() ?? [];
    if (progress.some(({ state }) => state === 'snapshot')) this.#snapshot_ms = this.#cluster.time.now_ms;
  }

  get #sends_snapshot(): boolean {
    return this.#cluster.time.now_ms - this.#snapshot_ms < recent_ms;
  }

  /** Called when a host has won a Raft election, before it has applied an entry of its term. */
  elected(member: Member): void {
    const { marks } = this.#cluster;
    if (member.replica.status().configuration.voters_outgoing.length > 0)
      marks.hit('new leader in a joint configuration');
    if (this.#sends_snapshot) marks.hit('new leader while a snapshot was sent');
  }

  /** Called before the leadership is transferred. */
  handsOver(): void {
    if (this.#sends_snapshot) this.#cluster.marks.hit('lead moved while a snapshot was sent');
  }

  /**
   * Called when a leader starts its work, after it has applied everything that its predecessors committed.
   */
  leads(host: SimHost, member: Member): void {
    const { marks, hosts } = this.#cluster;
    const { state } = member;
    for (const job of state.list('jobs'))
      if (job.status === 'running' && job.ops.some(({ input }) => input.OP_ID === 'OP_INSTANCE_FAILOVER'))
        marks.hit(phaseOf(state, job.id));
    const silent = new Set(hosts.filter((other) => !this.#inReach(host, other)).map(({ name }) => name));
    const waits = state
      .list('nodes')
      .filter(({ name, health }) => silent.has(name) && health !== 'lost' && health !== 'fenced');
    const owned = (uuid: string) =>
      state
        .list('instances')
        .some(({ owner, guarded, admin_state }) => owner.node === uuid && guarded && admin_state === 'up');
    if (waits.some(({ uuid }) => owned(uuid))) marks.hit('new leader inside a horizon wait');
  }

  #inReach(a: SimHost, b: SimHost): boolean {
    const { links } = this.#cluster;
    const whole = !links.isCut(a.peer_id, b.peer_id) && !links.isCut(b.peer_id, a.peer_id);
    return a === b || (whole && b.member !== null && !b.stands_still);
  }

  /** Called when a keeper thaws a guest. */
  thawed(instance: string, epoch: number): void {
    const owner = this.#cluster.leader()?.member.state.get('instances', instance)?.owner;
    if (owner === undefined || owner.epoch > epoch) this.#cluster.marks.hit('thaw after supersede');
  }
}

/** How far a failover had come when its leader was lost. */
function phaseOf(state: Pick<StateView, 'list'>, job: number): Mark {
  const steps = new Map(
    state.list('steps').flatMap((step): [string, Step][] => (step.job === job ? [[step.name, step]] : [])),
  );
  const start = steps.get('start');
  if (start !== undefined)
    return start.status === 'open' ? 'leader lost: failover starts' : 'leader lost: failover started';
  if (steps.has('owner')) return 'leader lost: failover has a new owner';
  if (steps.get('stop')?.status === 'open') return 'leader lost: failover stops';
  return steps.has('stop') || steps.has('plan')
    ? 'leader lost: failover waits'
    : 'leader lost: failover plans';
}
