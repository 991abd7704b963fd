import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createFakeWorld, type FakeWorld, type Hooks, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import {
  addPrimaries,
  hearFrom,
  promote_op,
  switch_op,
  takeHandovers,
} from '../../testing/role-scenarios.ts';
import { runsOn, web } from '../../testing/scenario.ts';
import { addStandby, deliver, pointNumber, replicaOf } from '../../testing/standby-scenarios.ts';
import { NodeCallError } from '../../types.ts';

function start(t: TestContext, prepare: (w: FakeWorld) => void, hooks: Hooks = {}): FakeWorld {
  const w = createFakeWorld();
  prepare(w);
  const engine = lead(w, 1, hooks);
  t.after(() => engine.stop());
  return w;
}

function withDatabase(w: FakeWorld): void {
  addPrimaries(w, ['db', 'web']);
  w.apply({
    type: 'tags',
    time: 1,
    kind: 'instance',
    uuid: 'inst-db',
    add: ['skein:priority:1'],
    remove: [],
  });
  takeHandovers(w);
}

const stopped = (w: FakeWorld) =>
  w.calls.filter(({ verb }) => verb === 'instance.stop').map(({ args }) => args['name']);
const logOf = (w: FakeWorld): string => JSON.stringify(w.state.list('jobs').map(({ ops }) => ops[0]!.log));

test('a switch stops the guests in reverse order, and reports those that were killed', async (t) => {
  const w = start(t, withDatabase);
  assert.equal(await runOp(w, { ...switch_op, shutdown_timeout: 0 }), null);
  assert.deepEqual(stopped(w), ['web', 'db']);
  assert.match(logOf(w), /web did not shut down within 0 s and was killed/);
});

test('a switch warns of the guests that run there with a replica out of sync', async (t) => {
  const w = start(t, withDatabase, { sites: { outOfSync: async () => ['inst-db'] } });
  assert.equal(await runOp(w, switch_op), null);
  assert.deepEqual(logOf(w).match(/\w+(?= runs with its secondary replica out of sync)/g), ['db']);
});

test('a switch succeeds if the other site cannot say which replicas are in sync', async (t) => {
  const w = start(t, withDatabase, {
    sites: { outOfSync: () => Promise.reject(new Error('unknown method')) },
  });
  assert.equal(await runOp(w, switch_op), null);
});

for (const [sites, expected] of [
  [{ contact: async () => 'no route' }, /needs an answer from site dr: no route/],
  [{ obstacles: async () => [null, 'no memory'] }, /no guest was stopped: web: no memory/],
] as const)
  test(`a switch stops no guest if the check of ${Object.keys(sites)} fails`, async (t) => {
    const w = start(t, withDatabase, { sites });
    assert.match(String(await runOp(w, switch_op)), expected);
    assert.deepEqual(stopped(w), []);
  });

test('a failed last transfer restarts its guest, and leaves the guests that it needs', async (t) => {
  const w: FakeWorld = start(t, withDatabase, {
    call({ verb }) {
      if (verb === 'replica.send' && stopped(w).length > 0)
        throw new NodeCallError('failed', 'the link is cut');
    },
  });
  assert.match(String(await runOp(w, switch_op)), /web: .*the link is cut.*db: it was left at this site/);
  assert.deepEqual([stopped(w), runsOn(w), replicaOf(w).role], [['web'], [node_uuid(1)], 'primary']);
});

test('the demotion is refused if the instance got another owner after the last capture', async (t) => {
  const w: FakeWorld = start(t, addPrimaries, {
    call({ verb }) {
      if (verb !== 'replica.confirm' || stopped(w).length === 0) return;
      const evidence = { kind: 'power', text: 'off' } as const;
      w.apply({
        type: 'instance-owner',
        time: 1,
        uuid: 'inst-web',
        if_epoch: 1,
        node: node_uuid(2),
        boot: 1,
        evidence,
      });
    },
  });
  assert.match(String(await runOp(w, switch_op)), /is in epoch 2/);
  assert.deepEqual([replicaOf(w).role, web(w)!.admin_state], ['primary', 'up']);
});

test('a handover without an answer is not undone, but a person can take it back', async (t) => {
  const w = start(t, addPrimaries);
  assert.match(String(await runOp(w, switch_op)), /has not confirmed that it took over/);
  assert.deepEqual(runsOn(w), []);
  const take_back = { ...promote_op, site_name: 'dr' };
  assert.match(String(await runOp(w, { ...take_back, before: 5 })), /writes that no recovery point has/);
  assert.equal(await runOp(w, take_back), null);
  assert.deepEqual([replicaOf(w).epoch, runsOn(w)], [3, [node_uuid(1)]]);
});

test('a promotion is refused while the primary answers, unless that is ignored', async (t) => {
  const w = start(t, addStandby);
  hearFrom(w, 'prod', { epoch: 1 });
  assert.match(String(await runOp(w, promote_op)), /site prod answers, and is the primary of web/);
  await runOp(w, { ...promote_op, ignore_peer: true, dry_run: true });
  assert.match(logOf(w), /web can continue from recovery point \S+, which is \d+ \w+ old/);
  assert.equal(replicaOf(w).role, 'standby');
  assert.equal(await runOp(w, { ...promote_op, ignore_peer: true, start: false }), null);
  assert.deepEqual([replicaOf(w).role, runsOn(w)], ['primary', []]);
});

test('an instance without a point does not hold up the promotion of the others', async (t) => {
  const w = start(t, addStandby);
  w.apply({
    type: 'replica-begin',
    time: 1,
    site: 'prod',
    instance: 'new',
    epoch: 1,
    id: replicaOf(w).applied!,
    name: 'app',
  });
  assert.match(String(await runOp(w, promote_op)), /^1 instance .*app: it has no recovery point yet/);
  assert.deepEqual(runsOn(w), [node_uuid(1)]);
});

test("a site's report changes only its own instances", (t) => {
  const w = start(t, addPrimaries);
  hearFrom(w, 'third');
  assert.equal(replicaOf(w).role, 'primary');
  hearFrom(w, 'dr');
  assert.deepEqual([replicaOf(w).role, web(w)!.admin_state], ['diverged', 'down']);
});

test('a promotion whose target fails names the point that needs no target', async (t) => {
  const w = start(t, addStandby, {
    call({ verb }) {
      if (verb.startsWith('backup.')) throw new NodeCallError('failed', 'the target is gone');
    },
  });
  deliver(w, 2);
  w.apply({ type: 'replica-point-add', time: 1, instance: 'inst-web', id: pointNumber(2), size_bytes: 1 });
  const [, point] = /skein site promote prod web --point (\S+)/.exec(String(await runOp(w, promote_op)))!;
  assert.equal(await runOp(w, { ...promote_op, point }), null);
  assert.equal(replicaOf(w).promoted_from, pointNumber(1));
});

test("a standby can be promoted after a change of the site's target", async (t) => {
  const w = start(t, addStandby);
  const target = { name: 'new', kind: 'shared', location: '/srv/new', node: null, timeout_s: 120 } as const;
  w.apply({ type: 'backup-target-add', time: 1, target });
  w.apply({ type: 'site-set', time: 1, name: 'prod', changes: { target: 'new' } });
  assert.equal(await runOp(w, promote_op), null);
});

test('the demotion is refused if the last capture has found a guest', async (t) => {
  const w = start(t, addPrimaries);
  w.backup_answers = { 'replica.send': { id: pointNumber(1), time: 1, size_bytes: 1, live: true } };
  assert.match(String(await runOp(w, switch_op)), /was running during its last transfer/);
  assert.equal(replicaOf(w).role, 'primary');
});

test('the dry run of a switch warns of a standby that cannot be updated', async (t) => {
  const w = start(t, addPrimaries);
  hearFrom(w, 'dr', { epoch: 1, role: 'standby', error: 'no project' });
  await runOp(w, { ...switch_op, dry_run: true });
  assert.match(logOf(w), /the switch may fail.*no project/);
});

test('a deleted recovery point is no longer offered, and that of the standby cannot be deleted', async (t) => {
  const w = start(t, addStandby);
  const entries = [1, 2].map((n) => ({ id: pointNumber(n), instance_uuid: 'inst-web' }));
  deliver(w, 2);
  const second = { time: 1, instance: 'inst-web', id: pointNumber(2) };
  w.apply({ type: 'replica-point-add', ...second, size_bytes: 1 });
  w.apply({ type: 'replica-received', ...second, error: 'no project' });
  w.backup_answers = { 'backup.list': entries };
  const remove = (n: number, dry_run = false) =>
    runOp(w, {
      OP_ID: 'OP_BACKUP_DELETE',
      instance_name: 'web',
      target: 'vault',
      ids: [pointNumber(n)],
      dry_run,
    });
  assert.match(String(await remove(1)), /the standby of web needs recovery point/);
  await remove(2, true);
  assert.equal(replicaOf(w).points.at(-1)!.id, pointNumber(2));
  assert.equal(await remove(2), null);
  assert.equal(replicaOf(w).points.at(-1)!.id, pointNumber(1));
});
