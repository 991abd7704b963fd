import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept, instanceAdd, refuses, stateWith, three_nodes, now as time } from '../testing/fixtures.ts';
import { assign, projectAdd, projectSet, require_login } from '../testing/projects.ts';

const member = (uuid, node, address) => ({
  uuid,
  node,
  address,
  functions: [{ address, id: '10de:27b8' }],
  model: '',
});
const poolAdd = (name, is_tied, ...members) => ({
  type: 'device-pool-add',
  time,
  pool: { uuid: `pool-${name}`, name, kind: 'pci', is_tied, members },
});
const gpu = (ordinal = 0) => ({ pool: 'l4', kind: 'pci', ordinal });
const drive = { pool: 'nvme', kind: 'pci', ordinal: 0, member: 'drive' };
const give = (name, ...devices) => ({ type: 'instance-devices', time, uuid: `instance-${name}`, devices });

const withPools = () =>
  stateWith(
    ...three_nodes,
    poolAdd(
      'l4',
      false,
      member('gpu-1', 'node-1', '0000:41:00.0'),
      member('gpu-2', 'node-1', '0000:42:00.0'),
    ),
    poolAdd('nvme', true, member('drive', 'node-1', '0000:02:00.0'), member('far', 'node-2', '0000:02:00.0')),
    instanceAdd('a'),
    instanceAdd('b'),
  );

test('a device can be in only one pool', () => {
  const again = poolAdd('other', false, member('again', 'node-1', '0000:41:00.0'));
  refuses(withPools(), again, 'exists', /node1:0000:41:00.0 is already in pool l4/);
});

test('a node cannot assign more devices than it has, and a pool in use cannot be removed', () => {
  const state = withPools();
  accept(state, give('a', gpu(0), gpu(1)));
  refuses(state, give('b', gpu()), 'full', /needs 1 device of pool l4, but node node1 has 0 for it/);
  refuses(
    state,
    { type: 'device-pool-remove', time, name: 'l4' },
    'in-use',
    /instance a has a device of pool l4/,
  );
});

test('a tied device has one instance, stays in its pool, and keeps the instance on its node', () => {
  const state = withPools();
  accept(state, give('a', drive));
  refuses(state, give('b', drive), 'in-use', /already tied/);
  refuses(
    state,
    { type: 'device-pool-set', time, name: 'nvme', add: [], remove: ['drive'] },
    'in-use',
    /is tied/,
  );
  const move = {
    type: 'instance-owner',
    time,
    uuid: 'instance-a',
    if_epoch: 1,
    boot: 1,
    evidence: { kind: 'stopped', text: '' },
  };
  refuses(state, { ...move, node: 'node-2' }, 'invalid', /while it is tied to device node1:0000:02:00.0/);
  accept(state, { ...move, node: 'node-1' });
  assert.equal(state.get('instances', 'instance-a').guarded, false);
});

test('a project needs a grant, keeps within its quota, and loses the grant with the pool', () => {
  const state = withPools();
  for (const command of [require_login, projectAdd('p'), assign('instance-a', 'p')]) accept(state, command);
  refuses(state, give('a', gpu()), 'denied', /may not use device pool l4/);
  accept(state, projectSet('p', { device_pools: { l4: 1 } }));
  accept(state, give('a', gpu()));
  refuses(
    state,
    give('a', gpu(0), gpu(1)),
    'over-quota',
    /devices of pool l4 \(1 used, 1 more requested, limit 1\)/,
  );
  accept(state, give('b', gpu()));
  refuses(state, assign('instance-b', 'p'), 'over-quota', /devices of pool l4/);
  for (const command of [give('a'), give('b'), { type: 'device-pool-remove', time, name: 'l4' }])
    accept(state, command);
  assert.equal(state.get('projects', 'p').device_pools, undefined);
});
