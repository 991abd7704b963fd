import assert from 'node:assert/strict';
import { test } from 'node:test';
import { failoverPlans } from '../allocate/failover-plans.ts';
import { answerAsk } from '../answer-ask.ts';
import { rebootPlan } from '../maintenance/reboot-plan.ts';
import { buildTable, place } from '../model/table.ts';
import { strandedBy } from '../redundancy/stranded.ts';
import { smallCluster } from '../testing/small-cluster.ts';
import { totalPenalty } from './rules.ts';
import { soundRules } from './table-rules.ts';

const gpus = (count, more = {}) => ({ devices: [{ pool: 'l4', count, ...more }] });
const viewOf = (cluster) => ({ cluster, refusals: cluster.nodes.map(() => null) });
const stranded = (cluster) => strandedBy(cluster, ['uuid-a']).flatMap(({ reasons }) => reasons);

function allocate(cluster, changes, more = {}) {
  const [instance] = smallCluster({ nodes: [], instances: [['new', '', changes]] }).instances;
  const ask = {
    type: 'allocate',
    instance,
    node_count: 1,
    group: null,
    exclude: [],
    admission: 'warn',
    ...more,
  };
  return answerAsk(viewOf(cluster), ask);
}

test('a new instance goes to a node with a free device, and stopped instances keep theirs', () => {
  const nodes = [['a', gpus(1)], ['b', gpus(1)], ['c']];
  const stopped = ['old', 'b', { ...gpus(1), status: 'ADMIN_down' }];
  assert.equal(allocate(smallCluster({ nodes, instances: [stopped] }), gpus(1)).nodes[0].name, 'a');
  const { nodes: chosen, refused } = allocate(smallCluster({ nodes, instances: [stopped] }), gpus(2));
  assert.equal(chosen, null);
  assert.match(
    refused.find(({ name }) => name === 'b').text,
    /device pool l4: it needs 2 devices, and the node has 0 free of 1/,
  );
});

test('a node whose device has failed still takes instances that need none', () => {
  const cluster = smallCluster({ nodes: [['a']], instances: [['ml', 'a', gpus(1)]] });
  assert.equal(allocate(cluster, {}).nodes[0].name, 'a');
});

test('the secondary node of a new mirrored instance has its pool, even if N+1 is not checked', () => {
  const cluster = smallCluster({ nodes: [['a', gpus(1)], ['b'], ['c', gpus(1)], ['d']] });
  for (const admission of ['off', 'warn']) {
    const { nodes } = allocate(cluster, { ...gpus(1), template: 'drbd' }, { node_count: 2, admission });
    assert.deepEqual(nodes.map(({ name }) => name).sort(), ['a', 'c']);
  }
});

test('admission refuses an instance that would take the last spare, even if it wants none itself', () => {
  const cluster = smallCluster({
    nodes: [
      ['a', gpus(1)],
      ['b', gpus(1)],
    ],
    instances: [['ml', 'a', gpus(1)]],
  });
  const answer = allocate(cluster, { ...gpus(1), auto_balance: false }, { admission: 'refuse' });
  assert.match(answer.unsafe, /ml has no spare device; b cannot give it a device from device pool l4/);
  assert.equal(answer.nodes, null);
});

test('an instance without auto_balance, or with a tied device, needs no spare', () => {
  const cluster = smallCluster({ nodes: [['a', gpus(1)], ['b']] });
  assert.equal(allocate(cluster, gpus(1), { admission: 'refuse' }).nodes, null);
  for (const changes of [{ ...gpus(1), auto_balance: false }, gpus(1, { tied_to: 'uuid-a' })])
    assert.equal(allocate(cluster, changes, { admission: 'refuse' }).nodes[0].name, 'a');
});

for (const where of ['a', 'a b'])
  test(`N+1 and the prediction count one spare for only one of two ${where === 'a' ? 'shared' : 'mirrored'} instances`, () => {
    const instances = ['one', 'two'].map((name) => [name, where, { ...gpus(1), is_ha_managed: true }]);
    const withSpares = (count) =>
      smallCluster({ nodes: [['a', gpus(2)], ['b', gpus(count)], ['c']], instances });
    assert.deepEqual(stranded(withSpares(2)), []);
    assert.match(stranded(withSpares(1)).join(), /^\w+ has no spare device; b .* l4 .*0 free of 1\)$/);
    const ask = { node: 'uuid-a', only: ['uuid-one', 'uuid-two'], last_resorts: [] };
    const [{ moves, stuck }] = failoverPlans(viewOf(withSpares(1)), [ask]);
    assert.deepEqual(
      moves.map(({ instance, to }) => `${instance.name} ${to.name}`),
      ['one b'],
    );
    assert.match(stuck[0].reason, /device pool l4/);
  });

test('the running penalty for missing devices equals the total after every move', () => {
  const cluster = smallCluster({
    nodes: [['a', gpus(2)], ['b', gpus(1)], ['c']],
    instances: [
      ['one', 'a b', gpus(2)],
      ['two', 'a c', gpus(1)],
      ['three', 'b c', gpus(1, { tied_to: 'uuid-b' })],
    ],
  });
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  for (let move = 0; move < 27; move += 1) {
    const node = Math.floor(move / 2) % 3;
    place(table, move % 3, node, (node + 1) % 3);
    assert.equal(table.rules.penalty, totalPenalty(table.rules.rules));
  }
});

test('a rolling reboot fails a guest over to a spare device, and stops one that has none', () => {
  const cluster = smallCluster({
    nodes: [['a', gpus(2)], ['b', gpus(1)], ['c']],
    instances: [
      ['ml', 'a', { ...gpus(1), migratable: false }],
      ['nas', 'a', { ...gpus(1, { tied_to: 'uuid-a' }), migratable: false }],
    ],
  });
  const plan = rebootPlan(viewOf(cluster), {
    nodes: ['uuid-a'],
    together: false,
    at_once: null,
    offline: false,
  });
  const steps = plan.groups[0].steps.flatMap(({ action }) =>
    action.instance ? `${action.kind} ${action.instance.name}` : [],
  );
  assert.deepEqual(steps.sort(), ['failover ml', 'failover ml', 'start nas', 'stop nas']);
});
