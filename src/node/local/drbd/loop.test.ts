/** Tests the order of Raft proposals and calls to DRBD, which the tests of the pure decider cannot cover. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { Command } from '../../../config/commands.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import type { Replication, ReplicationStatus } from '../../../drivers/storage/replication.ts';
import type { StorageDriver } from '../../../drivers/storage/types.ts';
import { createFakeWorld, node_uuid } from '../../../ops/testing/fake-world.ts';
import { guardVolumes } from '../../base/host/volume-guard.ts';
import { createDrbdLoop } from './loop.ts';

const healthy: ReplicationStatus = {
  role: 'primary',
  data: 'up-to-date',
  connection: 'connected',
  peer_role: 'secondary',
  peer_data: 'up-to-date',
  frozen: false,
  out_of_sync_bytes: 0,
};
const frozen: ReplicationStatus = {
  ...healthy,
  connection: 'connecting',
  peer_role: null,
  peer_data: null,
  frozen: true,
};

/** A loop whose proposals wait until the test commits them. */
async function start(node: number, { is_woken = true } = {}) {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'drbd' });
  const host = {
    status: healthy,
    has_same_addresses: true,
    peer_answers: true,
    calls: [] as string[],
    resumed: 0,
    now_ms: 0,
    ask: async (_disk: string) => false,
  };
  const replication = {
    status: async () => host.status,
    anyStatus: async () => host.status,
    up: async () => undefined,
    connect: async () => host.has_same_addresses,
    leave: async () => void host.calls.push('leave'),
    down: async () => void host.calls.push('down'),
    async resume() {
      host.resumed += 1;
      host.status = { ...host.status, frozen: false };
    },
    onPeerLost(ask: typeof host.ask) {
      host.ask = ask;
      return () => undefined;
    },
  } as unknown as Replication;
  const storage = {
    replication,
    info: async () => ({ exists: true, size: 128, path: '' }),
    grow: async () => undefined,
    remove: async () => void host.calls.push('remove'),
  } as unknown as StorageDriver;
  const proposals: { readonly type: Command['type']; commit(): void }[] = [];
  const timers: (() => void)[] = [];
  const after = (_delay_ms: number, fn: () => void) => {
    timers.push(fn);
    return () => undefined;
  };
  const loop = createDrbdLoop({
    env: { after, now_ms: () => host.now_ms, wall_s: () => 1, log: () => undefined },
    state: world.state,
    node_uuid: node_uuid(node),
    mayStart: () => null,
    ask: (async () => assert.ok(host.peer_answers)) as never,
    drivers: { hypervisors: new Map(), storage: new Map([['drbd', storage]]) },
    propose: (command) =>
      new Promise<void>((commit) => void proposals.push({ type: command.type, commit })).then(
        () => void world.apply(command),
      ),
  });
  const tick = async () => {
    host.now_ms += 10_000;
    for (const fn of timers.splice(0)) fn();
    await setImmediate();
  };
  const commit = async (type: Command['type']) => {
    const proposal = proposals.shift();
    assert.equal(proposal?.type, type);
    proposal.commit();
    await setImmediate();
  };
  if (is_woken) loop.wake();
  await setImmediate();
  return {
    world,
    host,
    loop,
    replication,
    proposals,
    tick,
    commit,
    disk: () => world.state.get('disks', 'disk-web')!,
  };
}

test('frozen writes resume only after a new entry, also if the peer is out of sync already', async () => {
  const { host, tick, commit, disk } = await start(1);
  for (const round of [1, 2]) {
    host.status = frozen;
    await tick();
    assert.equal(host.resumed, round - 1);
    await commit('mirror-alone');
    assert.deepEqual([host.resumed, disk().mirror?.epoch], [round, round + 1]);
  }
});

test('the handler outlasts a mirror-in-sync that is in flight', async () => {
  const { host, tick, commit, disk } = await start(1);
  host.status = frozen;
  await tick();
  await commit('mirror-alone');
  host.status = healthy;
  await tick();
  host.status = frozen;
  let answer: boolean | null = null;
  void host.ask('disk-web').then((allowed) => {
    answer = allowed;
  });
  await commit('mirror-in-sync');
  assert.equal(answer, null);
  await commit('mirror-alone');
  assert.deepEqual([answer, disk().mirror?.in_sync], [true, [node_uuid(1)]]);
});

test('a secondary may neither write alone nor be activated', async () => {
  const { host, loop, proposals, disk } = await start(2);
  assert.equal(await host.ask('disk-web'), false);
  for (const use of ['exclusive', 'migration'] as const)
    await assert.rejects(
      loop.storage.get('drbd')!.activate(volumeSpec(disk(), 'web', 0), use),
      /not its primary node/,
    );
  assert.deepEqual(proposals, []);
});

test('after a cluster recovery, a failed volume is not activated, and the error names both remedies', async () => {
  const { world, host, loop, tick, commit, disk } = await start(1);
  host.status = { ...healthy, data: 'detached' };
  await tick();
  await commit('mirror-failed');
  world.apply({ type: 'cluster-recover', time: 2, generation: 1, node: node_uuid(1), words: [] });
  await assert.rejects(
    loop.storage.get('drbd')!.activate(volumeSpec(disk(), 'web', 0), 'exclusive'),
    /failover --ignore-consistency web.*replace-disks -s web/,
  );
});

test('a host that shuts down is needed until the primary has disconnected and its writes have resumed', async () => {
  const { host, loop, tick, commit } = await start(1);
  assert.deepEqual(await loop.replicating(), ['disk-web']);
  host.status = { ...frozen, connection: 'standalone' };
  await tick();
  assert.deepEqual(await loop.replicating(), ['disk-web']);
  await commit('mirror-alone');
  assert.deepEqual(await loop.replicating(), []);
  // The peer could connect at any moment, and its loss would freeze the writes again.
  host.status = { ...frozen, frozen: false };
  await tick();
  assert.deepEqual(await loop.replicating(), ['disk-web']);
});

test('a restarted agent reports a replicating disk before its first pass', async () => {
  const { loop } = await start(1, { is_woken: false });
  assert.deepEqual(await loop.replicating(), ['disk-web']);
});

test('a disk counts as replicating if its status cannot be read', async () => {
  const { host, loop, replication, tick } = await start(1);
  host.status = { ...healthy, connection: 'standalone' };
  await tick();
  assert.deepEqual(await loop.replicating(), []);
  replication.status = () => Promise.reject(new Error('drbdsetup timed out'));
  assert.deepEqual(await loop.replicating(), ['disk-web']);
});

test('the target of a migration stops waiting for its disk when the source is lost', async () => {
  const { world, host, loop, tick, disk } = await start(2);
  const uuid = disk().instance;
  world.apply({ type: 'migration-begin', time: 1, uuid, if_epoch: 1, node: node_uuid(2), boot: 1, job: 1 });
  host.status = { ...frozen, role: 'secondary', frozen: false };
  const activation = loop.storage.get('drbd')!.activate(volumeSpec(disk(), 'web', 0), 'migration');
  const ended = activation.catch(String);
  assert.equal(await Promise.race([ended, setImmediate('waiting')]), 'waiting');
  world.apply({ type: 'node-health', time: 1, uuid: node_uuid(1), health: 'lost', reason: '', if_boot: 1 });
  await tick();
  assert.match(String(await Promise.race([ended, setImmediate('waiting')])), /not connected and in sync/);
});

test('an owner that finds a connection through other addresses leaves it without a freeze', async () => {
  const { host, loop, commit } = await start(1, { is_woken: false });
  host.has_same_addresses = false;
  loop.wake();
  await setImmediate();
  await commit('mirror-alone');
  assert.deepEqual(host.calls, ['leave']);
});

const on_secondary: ReplicationStatus = { ...healthy, role: 'secondary', peer_role: 'primary' };

async function startFailedSecondary() {
  const started = await start(2, { is_woken: false });
  started.host.status = { ...on_secondary, data: 'detached' };
  started.loop.wake();
  await setImmediate();
  await started.commit('mirror-alone');
  return started;
}

test('a failed secondary attaches its volume again as soon as the owner has disconnected', async () => {
  const { host, tick } = await startFailedSecondary();
  await tick();
  assert.deepEqual(host.calls, []);
  host.status = { ...host.status, connection: 'connecting', peer_role: null, peer_data: null };
  await tick();
  assert.deepEqual(host.calls, ['down']);
});

test('a failed secondary disconnects by itself in the end, but not while the owner is lost', async () => {
  const { world, host, tick } = await startFailedSecondary();
  const setHealth = (health: 'lost' | 'returning') =>
    world.apply({ type: 'node-health', time: 1, uuid: node_uuid(1), health, reason: '', if_boot: 1 });
  setHealth('lost');
  for (let count = 0; count < 10; count += 1) await tick();
  assert.deepEqual(host.calls, []);
  setHealth('returning');
  for (let count = 0; count < 5; count += 1) await tick();
  assert.equal(host.calls[0], 'down');
});

test('a failed secondary does not disconnect while the owner is silent but not declared lost', async () => {
  const { host, tick } = await startFailedSecondary();
  host.peer_answers = false;
  for (let count = 0; count < 10; count += 1) await tick();
  assert.deepEqual(host.calls, []);
  host.peer_answers = true;
  for (let count = 0; count < 5; count += 1) await tick();
  assert.equal(host.calls[0], 'down');
});

test('the owner leaves a failed peer again after a growth has turned fencing on', async () => {
  const { host, loop, tick, commit, disk } = await start(1);
  host.status = { ...healthy, peer_data: 'detached' };
  await tick();
  await commit('mirror-alone');
  await commit('mirror-alone');
  await tick();
  assert.deepEqual(host.calls, ['leave']);
  await loop.storage.get('drbd')!.grow(volumeSpec(disk(), 'web', 0));
  await tick();
  await commit('mirror-alone');
  assert.deepEqual(host.calls, ['leave', 'leave']);
});

function deleteReplica({ loop, disk }: Awaited<ReturnType<typeof start>>, holds: () => boolean) {
  const guard = guardVolumes({ storage: loop.storage, mirror: {} as never }, undefined, loop.removalTurn);
  return guard.delete({ template: 'drbd', spec: volumeSpec(disk(), 'web', 0) }, { holds } as never);
}

test('a deletion that has waited for a change of the device checks its permit afterwards', async () => {
  const started = await start(1);
  const { host, tick, commit } = started;
  host.status = frozen;
  await tick();
  let holds = true;
  const deleted = deleteReplica(started, () => holds);
  await setImmediate();
  holds = false;
  host.status = { ...frozen, connection: 'standalone' };
  await commit('mirror-alone');
  assert.deepEqual([await deleted, host.calls], [false, []]);
});

test('a stale replica is not deleted while a primary is connected to it', async () => {
  const started = await start(2, { is_woken: false });
  const { world, host, disk } = started;
  // `world.apply` would also play the deletion of the stale replica.
  const about = { time: 1, uuid: disk().instance, if_epoch: 1 };
  world.state.apply(world.state.index + 1, { type: 'mirror-secondary', ...about, node: null });
  host.status = on_secondary;
  await assert.rejects(
    deleteReplica(started, () => true),
    /has not disconnected/,
  );
  host.status = { ...on_secondary, connection: 'connecting', peer_role: null, peer_data: null };
  assert.deepEqual([await deleteReplica(started, () => true), host.calls], [true, ['remove']]);
});
