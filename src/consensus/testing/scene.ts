/**
 * Helpers for the tests of how Raft members interact. They format messages as lines to compare, set up
 * initial logs, and provide a network with a fixed delay. They build on {@link TestCluster}, which checks
 * Raft's safety throughout. They must never modify a core's internals, so every state that they set up is one
 * that a real disk or network could cause.
 */
import assert from 'node:assert/strict';
import type { Entry, MemberId, Message } from '../types.ts';
import type { TestCluster } from './cluster.ts';

/**
 * Formats a message as a line with its sender, receiver, term and content. Entries are shown as `index/term`,
 * with `c` before a configuration entry.
 */
export function line(m: Message): string {
  const head = `${m.from}>${m.to} t${m.term}`;
  switch (m.type) {
    case 'vote':
      return `${head} ${m.pre ? 'pre-vote' : 'vote'}? log ${m.last_index}/${m.last_term}${m.transfer ? ' transfer' : ''}`;
    case 'vote-reply':
      return `${head} ${m.pre ? 'pre-vote' : 'vote'} ${m.granted ? 'yes' : 'no'}`;
    case 'append': {
      const entries = m.entries.map(
        ({ index, term, kind }) => `${kind === 'config' ? 'c' : ''}${index}/${term}`,
      );
      return `${head} after ${m.prev_index}/${m.prev_term} [${entries.join(' ')}] commit ${m.commit}`;
    }
    case 'append-reply':
      if (m.ok) return `${head} has ${m.index}`;
      return `${head} not after ${m.index}, perhaps ${m.hint_index}/${m.hint_term}`;
    case 'heartbeat':
      return `${head} heartbeat ${m.round} commit ${m.commit}`;
    case 'heartbeat-reply':
      return `${head} heard ${m.round}`;
    case 'snapshot':
      return `${head} snapshot ${m.meta.index}/${m.meta.term}`;
    case 'timeout-now':
      return `${head} campaign now`;
    case 'seek':
      return `${head} what after ${m.commit}?`;
  }
}

/**
 * Returns a list that collects all messages sent from now on, as lines. Only the messages that `about`
 * accepts are recorded.
 */
export function recorded(cluster: TestCluster, about: (m: Message) => boolean = () => true): string[] {
  const lines: string[] = [];
  cluster.onSend = (m) => {
    if (about(m)) lines.push(line(m));
  };
  return lines;
}

/** Returns whether the message is neither a heartbeat nor a reply to one. */
export function noHeartbeat(m: Message): boolean {
  return m.type !== 'heartbeat' && m.type !== 'heartbeat-reply';
}

/**
 * Returns whether the message travels between `a` and `b`, in either direction. Tests use it to cut that
 * link.
 */
export function between(m: Message, a: MemberId, b: MemberId): boolean {
  return (m.from === a && m.to === b) || (m.from === b && m.to === a);
}

/** Returns a log of command entries with these terms, starting at index 1. */
export function logOf(terms: readonly number[]): Entry[] {
  return terms.map((term, i) => ({
    index: i + 1,
    term,
    kind: 'command',
    data: new TextEncoder().encode(`${i + 1}/${term}`),
  }));
}

/**
 * `id` restarts with a log of these terms on its disk, in term `term`, with nothing known to be committed.
 */
export function seat(cluster: TestCluster, id: MemberId, terms: readonly number[], term: number): void {
  cluster.crash(id);
  const member = cluster.member(id);
  member.disk = logOf(terms);
  member.hard_state = { term, vote: 0, commit: 0 };
  cluster.restart(id);
}

/** What is on the disk of `id`, as `index/term`. */
export function diskOf(cluster: TestCluster, id: MemberId): string[] {
  return cluster.member(id).disk.map((entry) => `${entry.index}/${entry.term}`);
}

/** Ticks only member `id`, until it starts a campaign. */
export function campaign(cluster: TestCluster, id: MemberId): void {
  for (let tick = 0; cluster.status(id).role === 'follower'; tick++) {
    assert.ok(tick < 100, `member ${id} does not campaign`);
    cluster.tick(id);
  }
}

/** A network in which each message takes `hop_ticks`, and the members' time passes tick by tick. */
export class Site {
  readonly #cluster: TestCluster;
  readonly #hop_ticks: number;
  #under_way: { readonly m: Message; readonly due: number }[] = [];
  now = 0;

  constructor(cluster: TestCluster, hop_ticks: number) {
    this.#cluster = cluster;
    this.#hop_ticks = hop_ticks;
  }

  /** Delivers the messages that are due, and sends the messages that they cause. */
  arrive(): void {
    for (;;) {
      for (const [id] of this.#cluster.members) this.#cluster.pump(id);
      for (const m of this.#cluster.queue.splice(0))
        this.#under_way.push({ m, due: this.now + this.#hop_ticks });
      const due = this.#under_way.filter((of) => of.due <= this.now);
      if (due.length === 0) return;
      this.#under_way = this.#under_way.filter((of) => of.due > this.now);
      this.#cluster.queue.push(...due.map((of) => of.m));
      for (let left = due.length; left > 0; left--) this.#cluster.deliver();
    }
  }

  /** Advances all members by one tick. */
  tick(): void {
    this.now++;
    for (const [id] of this.#cluster.members) this.#cluster.tick(id);
  }
}

/** Returns the leader's replication state and match index for member `id`, such as `probe 4`. */
export function flow(cluster: TestCluster, leader: MemberId, id: MemberId): string {
  const of = cluster.progress(leader).find((progress) => progress.id === id);
  return of === undefined ? 'none' : `${of.state} ${of.match}`;
}
