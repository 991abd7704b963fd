/**
 * Collects messages and read results for the next Ready, the batch of work that the Raft core gives its
 * caller. It also tracks which hard state (term, vote and commit index) is on disk. No message leaves before
 * what it promises is durable: votes, vote requests and acknowledgements wait until their Ready is synced, as
 * does any message of a term that is not on disk.
 */
import { invariant } from '../invariant.ts';
import type { HardState, Message } from '../types.ts';

export class Outbox {
  #fault: string | undefined;
  #durable: HardState;
  #handed: HardState;
  #writes: { readonly seq: number; readonly hard_state: HardState }[] = [];
  #seq = 0;
  #now: Message[] = [];
  #after_sync: Message[] = [];
  #reads: { readonly context: number; readonly index: number }[] = [];
  #reads_failed: number[] = [];

  /**
   * @param fault Describes the damage if this member's storage is unreliable. It is attached to every
   * message.
   */
  constructor(hard_state: HardState, fault?: string) {
    this.#fault = fault;
    this.#durable = hard_state;
    this.#handed = hard_state;
  }

  /** Attaches the fault to every message from now on. */
  markFaulty(fault: string): void {
    this.#fault = fault;
  }

  /** The hard state that is surely on disk. */
  get durable(): HardState {
    return this.#durable;
  }

  /** Whether term or vote differ from what was last handed out for writing. */
  isUnwritten(hard_state: HardState): boolean {
    return hard_state.term !== this.#handed.term || hard_state.vote !== this.#handed.vote;
  }

  get isEmpty(): boolean {
    return (
      this.#now.length === 0 &&
      this.#after_sync.length === 0 &&
      this.#reads.length === 0 &&
      this.#reads_failed.length === 0
    );
  }

  send(message: Message): void {
    const said = this.#fault === undefined ? message : { ...message, faulty: this.#fault };
    if (this.#promises(message)) this.#after_sync.push(said);
    else this.#now.push(said);
  }

  answer(reads: readonly { readonly context: number; readonly index: number }[]): void {
    for (const read of reads) this.#reads.push(read);
  }

  fail(contexts: readonly number[]): void {
    for (const context of contexts) this.#reads_failed.push(context);
  }

  /** Allocates the sequence number of the next Ready. */
  nextSeq(): number {
    return ++this.#seq;
  }

  /** Returns all queued messages and read results, and empties the queues. */
  take(): {
    messages: Message[];
    messages_after_sync: Message[];
    reads: { readonly context: number; readonly index: number }[];
    reads_failed: number[];
  } {
    const taken = {
      messages: this.#now,
      messages_after_sync: this.#after_sync,
      reads: this.#reads,
      reads_failed: this.#reads_failed,
    };
    this.#now = [];
    this.#after_sync = [];
    this.#reads = [];
    this.#reads_failed = [];
    return taken;
  }

  handedOut(seq: number, hard_state: HardState): void {
    this.#handed = hard_state;
    this.#writes.push({ seq, hard_state });
  }

  synced(seq: number): void {
    invariant(seq <= this.#seq, () => `sync of ready ${seq}, the last one was ${this.#seq}`);
    while (this.#writes[0] !== undefined && this.#writes[0].seq <= seq) {
      this.#durable = this.#writes.shift()!.hard_state;
    }
  }

  #promises(message: Message): boolean {
    switch (message.type) {
      case 'vote':
        // A pre-vote names the next term without entering it, so only the sender's current term must be
        // durable.
        return message.pre ? message.term - 1 > this.#durable.term : true;
      case 'vote-reply':
      case 'append-reply':
        return true;
      case 'append':
      case 'heartbeat':
      case 'heartbeat-reply':
      case 'snapshot':
      case 'timeout-now':
      case 'seek':
        return message.term > this.#durable.term;
    }
  }
}
