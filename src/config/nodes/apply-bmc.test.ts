import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept, stateWith, three_nodes } from '../testing/fixtures.ts';

const ipmi = {
  protocol: 'ipmi',
  host: '192.0.2.9',
  ip: '192.0.2.9',
  port: 623,
  user: 'a',
  password: 'sealed1:x',
};
const redfish = (name: string) => ({
  ...ipmi,
  protocol: 'redfish',
  port: 443,
  system: `/redfish/v1/Systems/${name}`,
});
const set = (uuid: string, bmc: object | null) => ({ type: 'node-bmc', time: 1, uuid, bmc });
const toLevel = (feature_level: number) => ({ type: 'cluster-set', time: 1, changes: { feature_level } });
const withBmc = (bmc: object) => stateWith(...three_nodes, toLevel(6), set('node-1', bmc));

test('two nodes cannot have the same BMC, by any name or protocol', () => {
  for (const same of [ipmi, { ...ipmi, host: 'bmc.example' }, redfish('1')])
    assert.throws(() => accept(withBmc(ipmi), set('node-2', same)), /already the BMC of node node1/);
  accept(withBmc(ipmi), set('node-1', redfish('1')));
  accept(withBmc(ipmi), set('node-2', { ...ipmi, port: 6230 }));
  accept(withBmc(redfish('1')), set('node-2', redfish('2')));
});

test('a BMC blocks a downgrade until it is removed', () => {
  const state = withBmc(ipmi);
  assert.throws(() => accept(state, toLevel(5)), /nodes with a BMC/);
  accept(state, set('node-1', null));
  accept(state, toLevel(5));
  assert.throws(() => accept(state, set('node-1', ipmi)), /needs feature level 6/);
});

test('a node keeps its BMC through a reboot, but not on another machine', () => {
  const state = withBmc(ipmi);
  const hasBmcAfter = (boot: number, id: string): boolean => {
    accept(state, {
      type: 'node-boot',
      time: 1,
      uuid: 'node-1',
      boot,
      machine: { id, boot_id: `boot-${boot}` },
    });
    return state.get('nodes', 'node-1').bmc !== undefined;
  };
  assert.deepEqual([hasBmcAfter(2, 'aa'), hasBmcAfter(3, 'aa'), hasBmcAfter(4, 'bb')], [true, true, false]);
});

test('serial numbers and an accepted identity need level 7, and a downgrade drops only them', () => {
  const state = withBmc(ipmi);
  const accepted = set('node-1', { ...ipmi, accepted_identity: 'abc12' });
  const serials = { type: 'node-serials', time: 1, uuid: 'node-1', serials: ['CZ2D1X09AB'] };
  for (const one of [accepted, serials]) assert.throws(() => accept(state, one), /needs feature level 7/);
  for (const one of [toLevel(7), accepted, serials]) accept(state, one);
  assert.deepEqual(state.get('nodes', 'node-1').serials, ['CZ2D1X09AB']);
  accept(state, toLevel(6));
  const node = state.get('nodes', 'node-1');
  assert.deepEqual([node.bmc, 'serials' in node], [ipmi, false]);
});
