/**
 * The states of the Raft cluster that the model checker explores, and the steps between them. A state
 * consists of three members, the messages in flight, and the observer's history (chronicle.ts). A step is one
 * input to one member. Steps that change nothing or exceed the bounds are omitted. This file checks every
 * step, and safety.ts checks every state.
 */
import { isVoter, membersOf } from '../../src/consensus/arithmetic.ts';
import type { CoreInitial } from '../../src/consensus/core/core-api.ts';
import type { Bounds, Counted } from './bounds.ts';
import { blank_chronicle, type Chronicle, chronicleText } from './chronicle.ts';
import type { HostOptions } from './host.ts';
import type { Input } from './inputs.ts';
import { Classes, type Interned, Interner } from './interner.ts';
import { type Member, Members, type Merge } from './member.ts';
import { member_ids, messageText } from './names.ts';
import { type Network, Networks } from './network.ts';
import { record } from './record.ts';
import { breachIn } from './safety.ts';

export interface Cluster {
  readonly members: readonly Interned<Member>[];
  readonly network: Network;
  readonly chronicle: Interned<Chronicle>;
}

export interface Move {
  /** The zero-based index of the member that gets the input. */
  readonly who: number;
  readonly input: Interned<Input>;
  /** Whether the delivered message stays in flight, so that it can arrive again. */
  readonly again: boolean;
}

export interface Next extends Move {
  readonly cluster: Cluster;
  /** The violation in the step itself, or null. The resulting state has not been checked yet. */
  readonly breach: string | null;
}

export class Clusters {
  readonly members: Members;
  readonly #networks: Networks;
  readonly #chronicles: Interner<Chronicle>;
  readonly #apart: boolean;

  constructor(options: HostOptions, merged: (merge: Merge) => void) {
    const classes = new Classes();
    this.#apart = options.apart;
    this.members = new Members(classes, options, merged);
    this.#networks = new Networks(this.members.messages, classes);
    this.#chronicles = new Interner(classes);
  }

  /** Returns a cluster of three members that start with the given disk contents. */
  start(initial: (id: number) => CoreInitial, chronicle: Chronicle = blank_chronicle): Cluster {
    const members = member_ids.map((id) => this.members.start(id, initial(id)).to);
    return { members, network: this.#networks.of([]), chronicle: this.#chronicle(chronicle) };
  }

  at(members: readonly number[], network: number, chronicle: number): Cluster {
    return {
      members: members.map((number) => this.members.at(number)),
      network: this.#networks.at(network),
      chronicle: this.#chronicles.at(chronicle),
    };
  }

  /** Every step from here, within the bounds, that changes something. */
  next(cluster: Cluster, bounds: Bounds): Next[] {
    const found: Next[] = [];
    for (let who = 0; who < cluster.members.length; who++) {
      for (const move of this.#moves(cluster, who, bounds)) {
        const next = this.step(cluster, move);
        if (next !== null) found.push(next);
      }
    }
    return found;
  }

  /** Takes one step. Returns null if it changes nothing. */
  step(cluster: Cluster, move: Move): Next | null {
    const { who, input, again } = move;
    const from = cluster.members[who]!;
    const step = this.members.step(from, input);
    const { type } = input.value;
    if (step.breach === null && type in must_be_taken && !step.outcome.accepted) return null;
    const members = cluster.members.map((member, i) => (i === who ? step.to : member));
    const arrived = type === 'deliver' && !again ? this.members.number(input.value.message) : -1;
    const terms = members.map((member) => member.value.disk.hard_state.term);
    let revived: string | null = null;
    const network = this.#networks.after(cluster.network, arrived, step.sent, terms, (m) => {
      // Check that an outdated message, which the network drops, would have had no effect. If equal states
      // are not merged (`apart`), every input leads to a new state, so this check cannot work.
      if (this.#apart) return;
      const member = members[m.to - 1]!;
      const late = this.members.step(member, this.members.input({ type: 'deliver', message: m }));
      if (late.to !== member || late.sent.length > 0)
        revived = `out of date, but not without effect: ${messageText(m)}`;
    });
    const { reads, reads_failed } = step.outcome;
    const silent = step.sent.every((number) => cluster.network.messages.includes(number));
    const nothing = step.to === from && silent && reads.length + reads_failed.length === 0;
    // A message that has no effect now may have one later, so it stays in flight.
    if (nothing && step.breach === null) return null;
    const before = cluster.chronicle.value;
    const { chronicle, breach } = record(before, cluster.members, members, move, step);
    return {
      ...move,
      cluster: { members, network, chronicle: this.#chronicle(chronicle) },
      breach: step.breach ?? breach ?? revived,
    };
  }

  /** Returns the first violation in a state, or null if there is none. */
  breach({ members, chronicle }: Cluster): string | null {
    const values = members.map((member) => member.value);
    return breachIn(values, chronicle.value);
  }

  #chronicle(chronicle: Chronicle): Interned<Chronicle> {
    return this.#chronicles.intern(chronicleText(chronicle), () => chronicle);
  }

  *#moves(cluster: Cluster, who: number, bounds: Bounds): Generator<Move> {
    const { members } = this;
    const { used } = cluster.chronicle.value;
    for (const number of cluster.network.to[who + 1]!) {
      const input = members.input({ type: 'deliver', message: members.messages.at(number).value });
      yield { who, input, again: false };
      if (used.repeats < bounds.repeats) yield { who, input, again: true };
    }
    for (const input of this.#own(cluster.members[who]!.value, cluster.chronicle.value, bounds)) {
      yield { who, input: members.input(input), again: false };
    }
  }

  *#own(member: Member, { used }: Chronicle, bounds: Bounds): Generator<Input> {
    const { role, term, leader, configuration } = member.status;
    const left = (name: Counted): boolean => used[name] < bounds[name];
    if (member.writes > 0) yield { type: 'sync' };
    if (member.handed > member.status.applied) yield { type: 'apply' };
    if (left('crashes')) {
      for (let kept = 0; kept <= member.writes; kept++) yield { type: 'crash', kept };
    }
    if (role !== 'leader') {
      if (term < bounds.max_term) yield { type: 'timeout' };
      if (role === 'follower' && leader !== 0 && member.loyal) yield { type: 'silence' };
      return;
    }
    if (left('heartbeats')) yield { type: 'heartbeat' };
    if (left('proposals')) yield { type: 'propose', payload: 'abcdefgh'[used.proposals]!.repeat(2) };
    if (left('reads')) yield { type: 'read', context: used.reads };
    const others = membersOf(configuration).filter((id) => id !== member.id);
    if (left('transfers') && term < bounds.max_term) {
      for (const to of others) if (isVoter(configuration, to)) yield { type: 'transfer', to };
    }
    if (left('changes')) yield* changes(member.id, others);
  }
}

/** The inputs that do not count as a step if the Raft core refuses them. */
const must_be_taken: Readonly<Partial<Record<Input['type'], true>>> = {
  propose: true,
  read: true,
  transfer: true,
  change: true,
};

/**
 * Yields the configuration changes that a leader tries: removing one member (including itself), making one a
 * learner, and removing both others at once, which needs a joint configuration.
 */
function* changes(id: number, others: readonly number[]): Generator<Input> {
  for (const out of [id, ...others]) yield { type: 'change', changes: [{ type: 'remove', id: out }] };
  for (const out of others) yield { type: 'change', changes: [{ type: 'add-learner', id: out }] };
  if (others.length > 1) {
    yield { type: 'change', changes: others.map((out) => ({ type: 'remove', id: out })) };
  }
}
