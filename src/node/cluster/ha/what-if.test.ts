import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept, instanceAdd, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { start_checks } from '../../../ops/host-problems.ts';
import { whatIfNodeFails } from './what-if.ts';

const checked = { probes: { problems: [], checked: { [start_checks]: 100 } }, wall_s: 110, age_ms: 2000 };

function predict(state: ReturnType<typeof stateWith>, report = checked) {
  const live = new Map([['node2', report]]);
  const named = (uuid: string) => ({ uuid, name: uuid.replace('instance-', '') });
  // There is capacity for the first instance only.
  const place = async ([first, ...others]: readonly string[]) => ({
    moves: first
      ? [{ instance: named(first), to: named('node2'), how: 'restarts' as const, warning: null }]
      : [],
    copies: [],
    stuck: others.map((uuid) => ({ instance: named(uuid), reason: 'memory' })),
  });
  return whatIfNodeFails({ state, voters: [1, 2, 3], wall_s: 0, live, place }, state.get('nodes', 'node-1')!);
}

test('instances are placed by priority, and each one that stays down has a reason', async () => {
  const state = stateWith(
    ...three_nodes,
    instanceAdd('a'),
    instanceAdd('local', 'file'),
    instanceAdd('manual', 'diskless', { tags: ['ganeti:watcher:autorepair:suspend'] }),
    instanceAdd('off', 'diskless', { admin_state: 'down' }),
    instanceAdd('vip', 'diskless', { tags: ['skein:priority:5'] }),
  );
  const { quorum, restarted, stay_down, stopped } = await predict(state);
  assert.deepEqual(
    [quorum.survives, restarted, stopped],
    [true, [{ name: 'vip', to: 'node2', warning: null }], ['off']],
  );
  assert.deepEqual(
    stay_down.map(({ name, reason }) => `${name}: ${reason}`),
    [
      'a: no node can take it: memory',
      'local: its disks (file) exist only on node1',
      'manual: its repair policy (off, set by an autorepair tag or for the cluster) does not allow automatic failover',
    ],
  );
});

test('nothing restarts if the node is needed for the quorum', async () => {
  const state = stateWith(...three_nodes, instanceAdd('a'));
  accept(state, { type: 'node-health', time: 1, uuid: 'node-3', health: 'lost', reason: 'down', if_boot: 1 });
  const { quorum, restarted, stay_down } = await predict(state);
  assert.deepEqual([quorum, restarted], [{ survives: false, voters: 3, voters_left: 1 }, []]);
  assert.deepEqual(stay_down, [{ name: 'a', reason: 'the cluster would have no quorum' }]);
});

test('the start checks of a target have an age, and an unknown result is a warning', async () => {
  const state = stateWith(...three_nodes, instanceAdd('a'));
  assert.deepEqual((await predict(state)).checks, [{ node: 'node2', age_s: 12 }]);
  const { checks, restarted } = await predict(state, { age_ms: 0 });
  assert.deepEqual(checks, [{ node: 'node2', age_s: null }]);
  assert.match(restarted[0].warning, /not known whether node2 can start it/);
});
