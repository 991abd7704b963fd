import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aCluster, aNode, anInstance, sceneState } from '../../../ops/testing/placement-state.ts';
import { watchHaltedGuests } from './halted-guests.ts';

/** Returns whether a guest is resumed after it has been halted for `for_s` seconds for the reason `halt`. */
async function isResumed(halt: string, for_s: number, changes = {}, host = {}, jobs = []): Promise<boolean> {
  const instance = { ...anInstance('web', 'n1'), hypervisor: 'kvm', ...changes };
  const { node: node_uuid, boot, epoch } = instance.owner;
  let now_ms = 0;
  let resumed = false;
  const endHalt = async (_name: string, isAllowed: () => boolean) => (resumed ||= isAllowed());
  const state = sceneState({ cluster: aCluster(), nodes: [aNode('n1')], instances: [instance] });
  const tend = watchHaltedGuests({
    env: { after: () => () => undefined, log: () => undefined, now_ms: () => now_ms, wall_s: () => 1 },
    state: { get: (table, key) => state.get(table, key), find: () => jobs },
    resumeWhenSafe: () => (resumed = true),
    drivers: { hypervisors: new Map([['kvm', { endHalt, migration: { abort: async () => 'paused' } }]]) },
    node_uuid,
    boot,
    mayStart: () => null,
    isFenced: () => false,
    ...host,
  });
  const guests = [{ name: 'web', uuid: instance.uuid, epoch, state: 'paused', halt }];
  await tend(guests);
  now_ms = for_s * 1000;
  await tend(guests);
  return resumed;
}

test('a pause by others ends after a minute, and other halts are left alone', async () => {
  assert.equal(await isResumed('monitor', 59), false);
  assert.equal(await isResumed('monitor', 60), true);
  for (const halt of ['disk', 'start', 'no-answer']) assert.equal(await isResumed(halt, 600), false, halt);
});

test('nothing is resumed without a lease, while it is fenced, or during a migration', async () => {
  assert.equal(await isResumed('monitor', 60, {}, { mayStart: () => 'no lease' }), false);
  assert.equal(await isResumed('monitor', 60, {}, { isFenced: () => true }), false);
  assert.equal(await isResumed('monitor', 60, { migration: { node: 'u-n2' } }), false);
});

test('a suspension of repair keeps a pause, except one that a freeze has caused', async () => {
  const suspended = { tags: ['ganeti:watcher:autorepair:suspend'] };
  assert.equal(await isResumed('monitor', 600, suspended), false);
  assert.equal(await isResumed('freeze', 0, suspended), true);
});

test('a pause by Skein ends only when no job, migration or fencing can rely on it', async () => {
  for (const halt of ['skein', 'migration']) {
    assert.deepEqual([await isResumed(halt, 9), await isResumed(halt, 10)], [false, true]);
    assert.equal(await isResumed(halt, 600, {}, {}, [{ locks: [{ name: 'instance/web' }] }]), false);
    for (const changes of [{ migration: { node: 'u-n2' } }, { admin_state: 'down' }])
      assert.equal(await isResumed(halt, 600, changes), false);
    for (const host of [{ mayStart: () => 'no lease' }, { isFenced: () => true }, { boot: 99 }])
      assert.equal(await isResumed(halt, 600, {}, host), false);
  }
});
