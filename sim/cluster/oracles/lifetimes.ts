/**
 * Oracle O28: a wrong wall clock neither permanently ends nor extends a token, a session or a tag that has an
 * expiry time. The oracle issues such records with a host's clock, as the API does, and then checks the
 * leader's state against true time.
 */
import { hash } from 'node:crypto';
import type { StateView } from '../../../src/config/api.ts';
import type { Command } from '../../../src/config/commands.ts';
import { isValidNow } from '../../../src/config/lifetimes/lifetime.ts';
import { lifetimes_level } from '../../../src/config/lifetimes/tables.ts';
import type { Member } from '../../../src/node/base/member-types.ts';
import { needToken } from '../../../src/node/services/access/tokens.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimHost } from '../host/sim-host.ts';

export const timed_kinds = ['api-token', 'join-token', 'session', 'tag'] as const;
export type TimedKind = (typeof timed_kinds)[number];

const poll_ms = 2_000;
/** The tolerance for the different rates of the hosts' boot-time clocks. */
const rate_error = 0.06;
/** The time allowed to commit the Raft entry that records the expiry, even with slow disks and links. */
const record_ms = 60_000;
const day_s = 86_400;

interface Issued {
  readonly kind: TimedKind;
  readonly id: string;
  readonly node: string;
  /** The time of issue, by the issuing host's wall clock. */
  readonly time: number;
  readonly expires: number;
  /** The time of the request, in true time. */
  readonly asked_ms: number;
}

const secretOf = (id: string): string => `skein_${id}_secret`;
/** The tag is set on a node, where it does not affect repairs. Only a pause tag on the cluster would. */
const tagOf = ({ expires }: Issued): string => `ganeti:watcher:pause:until:${expires}`;

function commandFor(state: StateView, record: Issued): Command {
  const { kind, id, node, time, expires } = record;
  const secret_hash = hash('sha256', secretOf(id));
  switch (kind) {
    case 'api-token': {
      const token = { name: id, uuid: id, secret_hash, rights: ['instance:read'], expires };
      return { type: 'api-token-add', time, token };
    }
    case 'join-token': {
      const role = { group: state.list('groups')[0]!.uuid, master_capable: true, vm_capable: true };
      return { type: 'token-add', time, id, secret_hash, expires, ...role };
    }
    case 'session': {
      const session = { id: secret_hash, user: id, file_entry: secret_hash, expires };
      return { type: 'session-add', time, session, proof: null };
    }
    case 'tag':
      return { type: 'tags', time, kind: 'node', uuid: node, add: [tagOf(record)], remove: [] };
  }
}

/** Returns whether a host with this state and this wall clock accepts the record. */
function works(state: StateView, record: Issued, wall_s: number): boolean {
  const { kind, id, node } = record;
  if (kind === 'tag') return state.get('nodes', node)?.tags.includes(tagOf(record)) === true;
  if (kind === 'api-token') {
    try {
      return needToken(state, secretOf(id), wall_s).name === id;
    } catch {
      return false;
    }
  }
  const found =
    kind === 'session' ? state.get('sessions', hash('sha256', secretOf(id))) : state.get('tokens', id);
  return found !== undefined && isValidNow(state, kind, found, wall_s);
}

export class LifetimeOracle {
  readonly #cluster: SimCluster;
  /**
   * The issued records, each with its Raft index, its cluster generation, and the true time at which it was
   * confirmed.
   */
  readonly #records = new Map<Issued, { index: number; generation: number; known_ms: number }>();
  #lead: { readonly member: Member; readonly term: number; readonly since_ms: number } | null = null;
  #count = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Issues a record through a host. If the request fails or gets no answer, the record is not checked. */
  issue(host: SimHost, kind: TimedKind, for_s: number): void {
    const { member } = host;
    const { time: clock } = this.#cluster;
    if (member === null || host.agent_frozen || member.state.count('groups') === 0) return;
    if (this.#count === 0) this.#look();
    this.#count += 1;
    // The fraction makes each tag different from the others.
    const time = Math.floor(member.env.wall_s()) + (this.#count % 1_024) / 1_024;
    const id = `timed-${this.#count}`;
    const record = { kind, id, node: member.node_uuid, time, expires: time + for_s, asked_ms: clock.now_ms };
    const { generation } = member.file;
    member.leader
      .call(
        'lead.propose',
        { command: commandFor(member.state, record) },
        { timeout_ms: 8_000, repeat: false },
      )
      .then(
        ({ index }) => this.#records.set(record, { index, generation, known_ms: clock.now_ms }),
        (error: Error) => this.#cluster.note(host.name, `${kind} ${id} is not issued: ${error.message}`),
      );
  }

  #look(): void {
    const { time } = this.#cluster;
    time.after(poll_ms, () => this.#look());
    const member = this.#cluster.leader()?.member;
    if (member === undefined) {
      this.#lead = null;
      return;
    }
    const { state } = member;
    const { term } = member.replica.status();
    if (this.#lead?.member !== member || this.#lead.term !== term)
      this.#lead = { member, term, since_ms: time.now_ms };
    for (const [record, { index, generation, known_ms }] of this.#records) {
      if (generation !== member.file.generation || state.index < index) continue;
      // A downgrade drops all lifetimes, and removing a node removes its tags.
      const is_void =
        state.get('cluster', 'cluster')!.feature_level < lifetimes_level ||
        state.get('nodes', record.node) === undefined;
      if (is_void) this.#records.delete(record);
      else this.#judge(state, record, time.now_ms - Math.max(known_ms, this.#lead.since_ms));
    }
  }

  /** @param led_ms How long the current leader has known the record without interruption. */
  #judge(state: StateView, record: Issued, led_ms: number): void {
    const { kind, id, time, expires, asked_ms } = record;
    const fail = (what: string): void => this.#cluster.fail(`O28: the ${kind} ${id} ${what}`);
    const lasts_ms = (expires - time) * 1000;
    if (this.#cluster.time.now_ms - asked_ms < lasts_ms * (1 - rate_error) && !works(state, record, time))
      fail('has ended before its time');
    if (kind !== 'tag' && works(state, record, expires)) fail('is accepted after its expiry time');
    if (kind !== 'tag' && works(state, record, time - day_s))
      fail('is accepted by a clock that shows a time before it was issued');
    if (led_ms < lasts_ms * (1 + rate_error) + record_ms) return;
    if (works(state, record, time)) fail('works again after its time if the clock goes back');
    this.#cluster.marks.hit('lifetime ended');
    this.#records.delete(record);
  }
}
