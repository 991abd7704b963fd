/**
 * The set of messages in flight in the Raft model checker. Any of them may arrive next. A message that never
 * arrives is lost, so loss needs no step of its own. Sending a message that is already in flight adds
 * nothing. A delivered message is removed, unless the exploration's bounds allow it to be repeated. Outdated
 * answers are dropped: see {@link isInert}.
 */
import type { Message } from '../../src/consensus/types.ts';
import type { Classes, Interner } from './interner.ts';
import { member_ids, permutations } from './names.ts';

export interface Network {
  readonly number: number;
  /** The interned numbers of the messages, in ascending order. */
  readonly messages: readonly number[];
  /** The messages to each member, indexed by member ID. */
  readonly to: readonly (readonly number[])[];
  /**
   * For symmetry reduction, one ID for each permutation of the member IDs. Two sets of messages that are
   * equal after the permutation get the same ID.
   */
  readonly classes: Int32Array;
}

export class Networks {
  readonly #messages: Interner<Message>;
  readonly #classes: Classes;
  readonly #known = new Map<string, Network>();
  readonly #list: Network[] = [];

  constructor(messages: Interner<Message>, classes: Classes) {
    this.#messages = messages;
    this.#classes = classes;
  }

  at(number: number): Network {
    return this.#list[number]!;
  }

  of(messages: readonly number[]): Network {
    const key = messages.join(' ');
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const found = messages.map((number) => this.#messages.at(number));
    const classes = Int32Array.from(permutations, (_, p) => {
      const renamed = Int32Array.from(found, (message) => message.classes[p]!).sort();
      return this.#classes.number(`network ${renamed.join(' ')}`);
    });
    const made = {
      number: this.#list.length,
      messages,
      to: [0, ...member_ids].map((id) => found.filter((m) => m.value.to === id).map((m) => m.number)),
      classes,
    };
    this.#known.set(key, made);
    this.#list.push(made);
    return made;
  }

  /**
   * Returns the messages in flight after a step.
   * @param arrived The number of the delivered message, or -1 if none is removed.
   * @param durable_term The term on each member's disk, starting with member 1.
   * @param leftOut Called for each message that is dropped because it can no longer have an effect.
   */
  after(
    network: Network,
    arrived: number,
    sent: readonly number[],
    durable_term: readonly number[],
    leftOut: (m: Message) => void,
  ): Network {
    const under_way = new Set(network.messages);
    under_way.delete(arrived);
    for (const number of sent) under_way.add(number);
    const left = [...under_way].filter((number) => {
      const m = this.#messages.at(number).value;
      if (!isInert(m, durable_term[m.to - 1]!)) return true;
      leftOut(m);
      return false;
    });
    return this.of(left.sort((a, b) => a - b));
  }
}

/**
 * Returns whether a message can no longer have any effect: it is an answer, or an order to start an election,
 * from a term that its receiver has permanently left. A refused pre-vote is an exception, because it may
 * carry any term up to the receiver's. cluster.ts verifies this claim for each message that is dropped.
 */
export function isInert(m: Message, durable_term: number): boolean {
  switch (m.type) {
    case 'vote-reply':
      return !m.pre && m.term < durable_term;
    case 'append-reply':
    case 'heartbeat-reply':
    case 'timeout-now':
      return m.term < durable_term;
    default:
      return false;
  }
}
