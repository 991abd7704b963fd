/**
 * The test fixture for the voter reconciler: a Raft group of real replicas in virtual time. Each replica runs
 * a reconciler while it is the leader.
 */
import assert from 'node:assert/strict';
import type { ReplicaApi, Timing } from '../../../../consensus/api.ts';
import { configurationOf } from '../../../../consensus/core/configuration.ts';
import { bootstrapLog, openLogStore } from '../../../../consensus/log/log-store.ts';
import { setLogAside } from '../../../../consensus/log/set-aside.ts';
import { openReplica } from '../../../../consensus/replica/replica.ts';
import { MemoryDisk } from '../../../../consensus/testing/memory-disk.ts';
import { MemoryNetwork } from '../../../../consensus/testing/memory-transport.ts';
import { VirtualClock, VirtualNode } from '../../../../consensus/testing/virtual-env.ts';
import type {
  Configuration,
  Entry,
  MemberId,
  SnapshotMeta,
  StateMachine,
} from '../../../../consensus/types.ts';
import { createVoterReconciler, type VoterReconciler } from '../reconciler.ts';
import type { VoterNode } from '../view.ts';

const timing: Timing = { tick_ms: 50, election_ticks: 40, heartbeat_ticks: 8 };
export const lease_ms = 10_000;

export function plainNode(member: MemberId): VoterNode {
  return {
    member,
    name: `n${member}`,
    master_capable: true,
    vm_capable: true,
    master_candidate: true,
    offline: false,
    drained: false,
    domains: [],
    trouble: '',
  };
}

/** A state machine that only tracks the last applied entry and the configuration. */
class CountingMachine implements StateMachine {
  readonly durable: SnapshotMeta = { index: 0, term: 0, configuration: configurationOf([]) };
  #meta = this.durable;

  apply(entries: readonly Entry[]): readonly unknown[] {
    const last = entries.at(-1);
    if (last) this.#meta = { ...this.#meta, index: last.index, term: last.term };
    return entries.map(() => undefined);
  }

  configuration(_index: number, configuration: Configuration): void {
    this.#meta = { ...this.#meta, configuration };
  }

  flush(): Promise<SnapshotMeta> {
    return Promise.resolve(this.durable);
  }

  snapshot(): never {
    throw new Error('no snapshot expected: these logs are short');
  }

  restore(): Promise<void> {
    return Promise.reject(new Error('no snapshot expected: these logs are short'));
  }
}

interface Member {
  readonly id: MemberId;
  readonly env: VirtualNode;
  readonly replica: ReplicaApi;
  readonly disk: MemoryDisk;
  reconciler: { readonly term: number; readonly reconciler: VoterReconciler } | null;
}

export class TestGroup {
  readonly clock: VirtualClock;
  readonly network: MemoryNetwork;
  readonly members = new Map<MemberId, Member>();
  /** The configurations that the leaders have seen, oldest first. */
  readonly configurations: Configuration[] = [];
  readonly lines: string[] = [];
  nodes: readonly VoterNode[] = [];
  pool = 5;
  /** The old and the new member ID of each node that has rejoined. */
  readonly renewals: (readonly [MemberId, MemberId])[] = [];
  next_number = 101;
  /** Whether a host that is given a new member ID restarts under it. */
  hosts_return = true;

  constructor(seed = 1) {
    this.clock = new VirtualClock(seed);
    this.network = new MemoryNetwork(this.clock);
  }

  /** Adds a host. The first host creates the Raft group, and later hosts wait to be admitted. */
  async add(id: MemberId): Promise<void> {
    const disk = new MemoryDisk();
    await bootstrapLog(disk, this.members.size === 0 ? configurationOf([id]) : configurationOf([]));
    await this.#open(id, disk);
    this.nodes = [...this.nodes, plainNode(id)];
    this.wake();
  }

  async #open(id: MemberId, disk: MemoryDisk): Promise<void> {
    const log = await openLogStore(disk, { segment_bytes: 16_384, reserve_bytes: 0 });
    const env = new VirtualNode(`n${id}`, this.clock);
    const transport = this.network.join(id, env);
    const replica = openReplica({ id, timing }, { log, machine: new CountingMachine(), transport, env });
    const member: Member = { id, env, replica, disk, reconciler: null };
    this.members.set(id, member);
    replica.on('role', () => this.#followRole(member));
    replica.on('configuration', (configuration) => {
      if (replica.status().role === 'leader') this.configurations.push(configuration);
    });
  }

  /** Restarts a member with a damaged Raft log. */
  async damage(id: MemberId): Promise<void> {
    const disk = this.members.get(id)?.disk;
    assert.ok(disk);
    this.kill(id);
    await setLogAside(disk, { file: 'segment', offset: 7, index: 1, reason: 'a bit was flipped' });
    await this.#open(id, disk);
    this.wake();
  }

  /**
   * Simulates the `node-renew` command. If `hosts_return` is set, the host then restarts under its new ID
   * with an empty Raft log.
   */
  async #renew(old: MemberId): Promise<void> {
    const number = this.next_number;
    this.next_number += 1;
    this.renewals.push([old, number]);
    this.nodes = this.nodes.map((node) => (node.member === old ? { ...node, member: number } : node));
    this.wake();
    if (!this.hosts_return) return;
    this.kill(old);
    const disk = new MemoryDisk();
    await bootstrapLog(disk);
    await this.#open(number, disk);
  }

  #followRole(member: Member): void {
    const { established, term } = member.replica.status();
    if (member.reconciler && (!established || member.reconciler.term !== term)) {
      member.reconciler.reconciler.stop();
      member.reconciler = null;
    }
    if (!established || member.reconciler) return;
    const { env, replica } = member;
    const reconciler = createVoterReconciler({
      env: {
        now_ms: () => env.now_ms(),
        after: (delay_ms, fn) => env.after(delay_ms, fn),
        log: (_level, message, fields) =>
          this.lines.push(`${env.now_ms()} ${env.name} ${message} ${JSON.stringify(fields)}`),
      },
      replica,
      self: member.id,
      isUp: () => true,
      nodes: () => this.nodes,
      candidatePoolSize: () => this.pool,
      leaseMs: () => lease_ms,
      renew: (old) => this.#renew(old),
    });
    member.reconciler = { term, reconciler };
  }

  change(id: MemberId, changes: Partial<VoterNode>): void {
    this.nodes = this.nodes.map((node) => (node.member === id ? { ...node, ...changes } : node));
    this.wake();
  }

  wake(): void {
    for (const { reconciler } of this.members.values()) reconciler?.reconciler.wake();
  }

  /** Stops a member abruptly and permanently, like `kill -9`. */
  kill(id: MemberId): void {
    this.members.get(id)?.env.stop();
    this.network.leave(id);
    this.members.delete(id);
  }

  leader(): Member | undefined {
    return [...this.members.values()].find(({ reconciler }) => reconciler !== null);
  }

  /**
   * Returns the voters according to the leader. The list is empty during a change of voters, or if there is
   * no leader.
   */
  voters(): readonly MemberId[] {
    const { voters = [], voters_outgoing = [] } = this.leader()?.replica.status().configuration ?? {};
    return voters_outgoing.length > 0 ? [] : voters;
  }

  /** Waits until `id` is no longer a voter and no change is in progress. */
  async untilWithout(id: MemberId, limit_ms: number): Promise<void> {
    const without = () => this.voters().length > 0 && !this.voters().includes(id);
    await this.until(without, limit_ms, `n${id} votes no more`);
    // Commit one more entry, to ensure that the last configuration has been applied too.
    await this.commits();
  }

  async until(condition: () => boolean, limit_ms: number, what: string): Promise<void> {
    const held = await this.clock.until(condition, limit_ms);
    assert.ok(held, `${what}: voters ${this.voters()}\n${this.lines.slice(-20).join('\n')}`);
  }

  /** Advances virtual time until `promise` settles. */
  async wait<T>(promise: Promise<T>, limit_ms = 30_000): Promise<T> {
    let over = false;
    const done = () => {
      over = true;
    };
    promise.then(done, done);
    await this.until(() => over, limit_ms, 'no answer');
    return promise;
  }

  /** Checks that the group has a leader and can commit an entry. */
  async commits(): Promise<void> {
    await this.until(() => this.leader() !== undefined, 20_000, 'no leader');
    await this.wait(this.leader()!.replica.propose(new Uint8Array([1])));
  }

  async end(): Promise<void> {
    for (const { env } of this.members.values()) assert.equal(env.fatal_reason, null);
    const closing = [...this.members.values()].map(({ replica, reconciler }) => {
      reconciler?.reconciler.stop();
      return replica.close();
    });
    await Promise.all(closing);
  }
}
