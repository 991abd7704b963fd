/**
 * Scenes (scripted tests) of a large cluster with adaptive timing. They cover slow relays, which are members
 * that forward Raft entries to learners, and the lease renewals of a node with many peers.
 */
import assert from 'node:assert/strict';
import { default_ha } from '../../src/config/defaults.ts';
import type { MemberId } from '../../src/consensus/index.ts';
import { seededRandom, TestCluster } from '../../src/consensus/testing/cluster.ts';
import type { LeaseRenewal } from '../../src/node/cluster/ha/ha-types.ts';
import {
  createLeaseLoop,
  type LeaseLoop,
  type LeaseLoopDeps,
} from '../../src/node/cluster/lease/lease-loop.ts';
import { createTestEnv, type TestEnv } from '../../src/runtime/testing/env.ts';
import { election_ticks, patience, type Scenes } from './scene.ts';

interface RelayedGroup {
  readonly cluster: TestCluster;
  readonly child: MemberId;
  /** Returns the child's relay, or undefined while the leader sends to the child directly. */
  parent(): MemberId | undefined;
}

/** Returns a group in which a learner has just stopped receiving messages from its relay. */
function cutFromRelay(seed: number): RelayedGroup {
  const options = { random: seededRandom(seed), relays: { over: 1, fan_out: 3 }, adaptive: () => true };
  const cluster = new TestCluster([1, 2, 3], { seed, learners: [4, 5, 6, 7], options });
  cluster.elect(1);
  const relayed = () => cluster.progress(1).find(({ via }) => via !== undefined);
  cluster.ticksUntil(() => relayed() !== undefined, 'a learner has a relay', patience);
  cluster.ticks(patience + (seed % election_ticks));
  const { id: child, via } = relayed()!;
  cluster.cut = (m) => m.from === via && m.to === child;
  return { cluster, child, parent: () => cluster.progress(1).find(({ id }) => id === child)?.via };
}

interface RenewingNode {
  readonly env: TestEnv;
  readonly lease: LeaseLoop;
  /** The members that give no answer. */
  readonly silent: Set<MemberId>;
  /** The members that were sent a renewal, in order. */
  readonly asked: MemberId[];
  follow(leader: MemberId): void;
}

/**
 * Member 50 of 200, which holds a lease from member 1. It is connected to the voters and to its neighbours.
 */
async function renewingNode(): Promise<RenewingNode> {
  const env = createTestEnv();
  const status = { leader: 1, term: 1 };
  const silent = new Set<MemberId>();
  const asked: MemberId[] = [];
  let onRole: (role: typeof status) => void = () => undefined;
  function call(member: MemberId, _method: string, { renewal }: { renewal: LeaseRenewal }): Promise<unknown> {
    asked.push(member);
    const grant = { ...renewal, term: status.term, index: 0 };
    return silent.has(member) ? new Promise(() => undefined) : Promise.resolve(grant);
  }
  function on(_event: string, handler: typeof onRole): () => void {
    onRole = handler;
    return () => undefined;
  }
  const lease = createLeaseLoop({
    env,
    replica: { status: () => status, on } as unknown as LeaseLoopDeps['replica'],
    mesh: {
      call,
      isUp: (id: MemberId) => id <= 5 || Math.abs(id - 50) <= 2,
    } as unknown as LeaseLoopDeps['mesh'],
    node_uuid: 'n50',
    boot: 1,
    self_member: 50,
    peers: () => Array.from({ length: 200 }, (_, at) => at + 1),
    applied: () => 0,
    ha: () => default_ha,
    facts: () => Promise.resolve({ guests: [] } as unknown as LeaseRenewal['live']),
    isAdaptive: () => true,
    setLease: () => undefined,
    changed: () => undefined,
  });
  await env.advance(default_ha.renew_ms / 10);
  asked.length = 0;
  return { env, lease, silent, asked, follow: (leader) => onRole(Object.assign(status, { leader })) };
}

export const scale_scenes: Scenes = {
  'a learner keeps its leader while its relay is replaced': (seed) => {
    const { cluster, child, parent } = cutFromRelay(seed);
    const first = parent();
    for (let tick = 0; tick < patience; tick++) {
      cluster.ticks(1);
      assert.equal(cluster.status(child).leader, 1, 'the learner gave up a leader that it can reach');
    }
    assert.notEqual(parent(), first, 'the relay was not replaced');
  },

  'a learner that fell silent stays with the leader for a while': (seed) => {
    const { cluster, parent } = cutFromRelay(seed);
    cluster.ticksUntil(() => parent() === undefined, 'the leader feeds the learner', patience);
    for (let tick = 0; tick < patience; tick++) {
      cluster.ticks(1);
      assert.equal(parent(), undefined, 'the learner got another relay at once');
    }
    cluster.ticksUntil(() => parent() !== undefined, 'the learner has a relay again', patience);
  },

  'a node that reaches no voter keeps its lease through its neighbours': async () => {
    const { env, lease, silent, asked } = await renewingNode();
    for (const voter of [1, 2, 3, 4, 5]) silent.add(voter);
    for (let round = 0; round < 30; round++) {
      await env.advance(default_ha.renew_ms);
      assert.notEqual(lease.stage(), 'kill', 'the lease expired');
      assert.ok(asked.splice(0).length <= 2, 'a renewal went through several peers');
    }
    lease.stop();
  },

  'a node renews when it has a new leader, and not during the election': async () => {
    const { env, lease, asked, follow } = await renewingNode();
    follow(0);
    await env.advance(1);
    assert.deepEqual(asked, [], 'a renewal was sent although nobody leads');
    follow(2);
    await env.advance(1);
    assert.deepEqual(asked, [2], 'the new leader was not asked at once');
    lease.stop();
  },
};
