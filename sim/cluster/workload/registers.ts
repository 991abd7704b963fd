/**
 * Tests the replicated state for linearizability (oracle O3). Clients read and change registers in it through
 * the API of any host's agent. Their requests and answers form a history (docs/internals/testing.md), which
 * must be linearizable for each key: no acknowledged change is lost, and no read returns a value older than
 * one that any client has already seen.
 *
 * The registers are:
 * - `tag/a` and `tag/b`: tags of the node group. Replacing a tag is refused unless the old one is present, so
 *   this is a compare-and-set.
 * - `os`: a parameter of an unused OS. It is written unconditionally.
 *
 * Clients rely only on what the API guarantees. A change that may have reached an agent and was not clearly
 * refused has an unknown outcome. The clients stop when the cluster is recovered, because a recovery gives
 * weaker guarantees (docs/internals/consensus.md).
 */
import type { Command } from '../../../src/config/commands.ts';
import { type CheckResult, checkHistory } from '../../history/check.ts';
import { type HistoryRecord, type Outcome, operationOf } from '../../history/jsonl.ts';
import { Knobs } from '../../kit/knobs.ts';
import { seedOf } from '../../kit/seed.ts';
import { Breach, type SimCluster } from '../cluster.ts';
import type { SimHost } from '../host/sim-host.ts';
import type { Mark } from '../mark-names.ts';
import { begin_wall_s } from '../world.ts';

/** A client gives up after this time, although the agent may still execute the request. */
const timeout_ms = 5_000;
/**
 * The limit per run. This many operations are checked in a second or two, even if many have unknown outcomes.
 * That relies on no register getting both plain writes and compare-and-sets, which would multiply the
 * possible orders.
 */
const max_operations = 20_000;
const last_reads = 8;
const last_read_ms = 30_000;

const group_name = 'default';
const os_name = 'registers';
const os_key = 'os';
const tags = ['a', 'b'] as const;
type Tag = (typeof tags)[number];
const tagKey = (tag: Tag): string => `tag/${tag}`;

const read_share = 0.45;
const cas_share = 0.35;
/**
 * The probability that a client continues almost at once. A stale read is only detectable shortly after a
 * newer answer.
 */
const hurry = 0.5;
const hurry_ms = 30;

/**
 * The API error codes that guarantee that nothing was changed (src/node/cluster/leader/leader-client.ts,
 * api-server.ts).
 */
const not_done: ReadonlySet<string> = new Set(['no-quorum', 'no-cluster', 'refused']);

type Answer =
  | { readonly outcome: 'ok'; readonly value: unknown }
  /** `refused` means that the state machine has rejected the change because the expected value is absent. */
  | { readonly outcome: Exclude<Outcome, 'ok'> | 'refused' };
type Begun = Pick<HistoryRecord, 'client' | 'op' | 'key' | 'value' | 'expected' | 'call_us'>;

/** Pauses are limited because the end of a run waits for all clients. */
const longest_pause_ms = 120_000;

export class Registers {
  readonly #cluster: SimCluster;
  readonly #ended: HistoryRecord[] = [];
  readonly #open = new Set<Begun>();
  /** The last value of each tag that any client has seen. A tag that was never set has no entry. */
  readonly #seen = new Map<Tag, number>();
  #group = '';
  #on = false;
  #running = 0;
  #clients = 0;
  #values = 0;
  #last_us = 0;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Whether no client is waiting for an answer. */
  get idle(): boolean {
    return this.#running === 0;
  }

  /**
   * Starts `clients` clients, each with one operation every `every_ms` on average. Later calls do nothing.
   */
  start(clients: number, every_ms: number): void {
    if (this.#clients > 0) return;
    this.#on = true;
    const { seed } = this.#cluster.options;
    const begin = async () => {
      await this.#setUp();
      for (let nth = 1; nth <= clients; nth += 1)
        this.#track(this.#client(new Knobs(seedOf(seed, `register client ${nth}`)), every_ms));
    };
    this.#track(begin());
  }

  /** Stops the clients from starting new operations. */
  stop(): void {
    this.#on = false;
  }

  /** All operations so far, in the order in which they ended. Those still in progress come last. */
  get records(): readonly HistoryRecord[] {
    const open = [...this.#open].map((begun) => ({ ...begun, return_us: null, outcome: 'unknown' as const }));
    return [...this.#ended, ...open];
  }

  /**
   * Reads the registers through several agents, adds those reads to the history, and checks it. Call this
   * after the cluster has converged.
   * @throws Breach if the history is not linearizable.
   */
  async finish(): Promise<void> {
    if (this.#clients === 0) return;
    this.stop();
    const hosts = this.#cluster.hosts.filter((host) => this.#serves(host)).slice(0, last_reads);
    for (const host of hosts) {
      const client = this.#nextClient();
      const reads = async () => {
        await this.#readTags(client, host);
        await this.#readOs(client, host);
      };
      await this.#cluster.done(`the last reads of ${host.name}`, last_read_ms, reads());
    }
    this.judge();
  }

  /** @throws Breach if the history is not linearizable. */
  judge(): void {
    const verdict = judged(this.records);
    if (!verdict.ok) throw new Breach(`O3: register ${verdict.key} is not linearizable: ${verdict.reason}`);
  }

  #track(act: Promise<void>): void {
    this.#running += 1;
    act
      .catch((error: Error) => this.#cluster.fail(`a client of the registers failed: ${error.stack}`))
      .finally(() => {
        this.#running -= 1;
      });
  }

  /**
   * Creates both tags before the other clients start. The write is unconditional, so it must not be repeated
   * if it may have succeeded.
   */
  async #setUp(): Promise<void> {
    const client = this.#nextClient();
    for (let tries = 0; tries < 3 && this.#on; tries += 1) {
      const leader = this.#cluster.leader();
      const group = leader?.member.state.list('groups').find(({ name }) => name === group_name);
      if (leader !== null && group !== undefined) {
        // Look the group up only once. A host that starts with an empty state does not know it, and all of
        // its clients would be refused.
        this.#group = group.uuid;
        const values = tags.map((tag) => ({ tag, value: this.#nextValue() }));
        const begun = values.map(({ tag, value }) => this.#begin(client, 'write', tagKey(tag), { value }));
        const add = values.map(({ tag, value }) => tagOf(tag, value));
        const { outcome } = await this.#change(leader.host, this.#tags(add, []));
        for (const one of begun) this.#end(one, outcome === 'refused' ? 'fail' : outcome);
        if (outcome === 'ok') for (const { tag, value } of values) this.#seen.set(tag, value);
        if (outcome === 'ok' || outcome === 'unknown') return;
      }
      await this.#cluster.time.sleep(1_000);
    }
  }

  async #client(knobs: Knobs, every_ms: number): Promise<void> {
    const { time, oracles } = this.#cluster;
    let client = this.#nextClient();
    while (this.#on) {
      const pause_ms = knobs.exponential(knobs.chance(hurry) ? hurry_ms : 2 * every_ms);
      await time.sleep(Math.min(longest_pause_ms, pause_ms));
      const host = knobs.pick(this.#cluster.hosts);
      if (oracles.was_recovered || this.#ended.length > max_operations) return;
      if (!this.#on || !this.#serves(host)) continue;
      if ((await this.#operate(client, knobs, host)) === 'unknown') client = this.#nextClient();
    }
  }

  #serves({ agent, member }: SimHost): boolean {
    return agent?.up === true && member?.file.generation === 1;
  }

  #operate(client: number, knobs: Knobs, host: SimHost): Promise<Outcome> {
    const kind = knobs.random();
    const tag = knobs.pick(tags);
    const expected = this.#seen.get(tag);
    const of_tags = expected !== undefined && knobs.chance(0.6);
    if (kind < read_share) return of_tags ? this.#readTags(client, host) : this.#readOs(client, host);
    if (expected === undefined || kind >= read_share + cas_share) return this.#write(client, host);
    return this.#swap(client, host, tag, expected);
  }

  async #write(client: number, host: SimHost): Promise<Outcome> {
    const value = this.#nextValue();
    const begun = this.#begin(client, 'write', os_key, { value });
    const changes = { osparams: { [os_name]: { v: String(value) } } };
    const { outcome } = await this.#change(host, { type: 'cluster-set', time: this.#wall_s, changes });
    return this.#end(begun, outcome === 'refused' ? 'fail' : outcome);
  }

  async #swap(client: number, host: SimHost, tag: Tag, expected: number): Promise<Outcome> {
    const value = this.#nextValue();
    const begun = this.#begin(client, 'cas', tagKey(tag), { value, expected });
    const { outcome } = await this.#change(host, this.#tags([tagOf(tag, value)], [tagOf(tag, expected)]));
    if (outcome === 'ok') this.#seen.set(tag, value);
    if (outcome !== 'refused') return this.#end(begun, outcome, true);
    this.#end(begun, 'ok', false);
    return this.#readTags(client, host);
  }

  async #readTags(client: number, host: SimHost): Promise<Outcome> {
    const begun = tags.map((tag) => this.#begin(client, 'read', tagKey(tag), {}));
    const found = await this.#read(
      host,
      { resource: 'group', fields: ['name', 'tags'] },
      (row) => row['name'] === group_name,
    );
    tags.forEach((tag, at) => {
      const value =
        found === null ? null : tagValue(tag, (found['tags'] as readonly string[] | undefined) ?? []);
      if (typeof value === 'number') this.#seen.set(tag, value);
      this.#end(begun[at]!, found === null ? 'fail' : 'ok', value);
    });
    return found === null ? 'fail' : 'ok';
  }

  async #readOs(client: number, host: SimHost): Promise<Outcome> {
    const begun = this.#begin(client, 'read', os_key, {});
    const found = await this.#read(host, { resource: 'cluster', fields: ['osparams'] });
    const params = found?.['osparams'] as { readonly [os: string]: { readonly v?: string } } | undefined;
    const text = params?.[os_name]?.v;
    return this.#end(begun, found === null ? 'fail' : 'ok', text === undefined ? null : Number(text));
  }

  /**
   * Returns the wanted row, an empty object if the answer has no such row, or null if there was no answer.
   */
  async #read(
    host: SimHost,
    params: Record<string, unknown>,
    isWanted: (row: Record<string, unknown>) => boolean = () => true,
  ): Promise<Record<string, unknown> | null> {
    const answer = await this.#call(host, 'query', params);
    if (answer.outcome !== 'ok') return null;
    return (answer.value as { readonly rows: readonly Record<string, unknown>[] }).rows.find(isWanted) ?? {};
  }

  #change(host: SimHost, command: Command): Promise<Answer> {
    return this.#call(host, 'test.propose', { command });
  }

  #call(host: SimHost, method: string, params: Record<string, unknown>): Promise<Answer> {
    return new Promise((resolve) => {
      const cancel = this.#cluster.time.after(timeout_ms, () => resolve({ outcome: 'unknown' }));
      host.agent!.call(method, params).then(
        (value) => {
          cancel();
          resolve({ outcome: 'ok', value });
        },
        ({ code = '' }: { readonly code?: string }) => {
          cancel();
          if (code === 'not-found') resolve({ outcome: 'refused' });
          else resolve({ outcome: not_done.has(code) ? 'fail' : 'unknown' });
        },
      );
    });
  }

  #begin(
    client: number,
    op: HistoryRecord['op'],
    key: string,
    given: Pick<HistoryRecord, 'value' | 'expected'>,
  ): Begun {
    const begun = { client, op, key, ...given, call_us: this.#moment() };
    this.#open.add(begun);
    return begun;
  }

  /** @param result The result of a read or a compare-and-set that was answered. */
  #end(begun: Begun, outcome: Outcome, result?: unknown): Outcome {
    this.#open.delete(begun);
    const answered = outcome === 'ok' && begun.op !== 'write' ? { result } : {};
    const return_us = outcome === 'unknown' ? null : this.#moment();
    this.#ended.push({ ...begun, ...answered, return_us, outcome });
    this.#cluster.marks.hit(markOf(begun, outcome));
    return outcome;
  }

  /**
   * Returns a strictly increasing timestamp in microseconds, so that events at the same virtual time still
   * have a clear order.
   */
  #moment(): number {
    this.#last_us = Math.max(this.#last_us + 1, Math.floor(this.#cluster.time.now_ms * 1000));
    return this.#last_us;
  }

  #tags(add: readonly string[], remove: readonly string[]): Command {
    return { type: 'tags', time: this.#wall_s, kind: 'nodegroup', uuid: this.#group, add, remove };
  }

  get #wall_s(): number {
    return begin_wall_s + this.#cluster.time.now_ms / 1000;
  }

  #nextValue(): number {
    this.#values += 1;
    return this.#values;
  }

  #nextClient(): number {
    this.#clients += 1;
    return this.#clients;
  }
}

/** Checks a history for linearizability. Every register is initially empty. */
export function judged(records: readonly HistoryRecord[]): CheckResult {
  return checkHistory(records.map(operationOf).filter((op) => op !== null));
}

const tagOf = (tag: Tag, value: number): string => `${tag}:${value}`;

/**
 * Returns the value of one tag, or null if it is not set. If the tag has several values, which no client can
 * cause, it returns them all, so that the check fails.
 */
function tagValue(tag: Tag, all: readonly string[]): unknown {
  const mine = all.filter((one) => one.startsWith(`${tag}:`));
  if (mine.length > 1) return mine;
  return mine.length === 0 ? null : Number(mine[0]!.slice(tag.length + 1));
}

function markOf({ op }: Begun, outcome: Outcome): Mark {
  if (outcome === 'fail') return 'register not answered';
  if (outcome === 'unknown') return 'register change of unknown outcome';
  return op === 'read' ? 'register read' : 'register changed';
}
