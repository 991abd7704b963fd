import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Network } from '../../../../config/model.ts';
import { aNode } from '../../../../ops/testing/placement-state.ts';
import { type Reception, receptionProblems, tiny_mtu, underlayProblem } from './tunnel-problems.ts';

const self = aNode('n1', { secondary_ip: '192.0.2.1' });
const networks = [{ uuid: 'usual' }, { uuid: 'jumbo', mtu: 8_950 }] as Network[];
const from = (name: string, lost_mtu: number | null, is_at_fault = false): Reception => ({
  peer: aNode(name),
  lost_mtu,
  is_at_fault,
});
const judge = (...receptions: Reception[]): readonly string[] =>
  receptionProblems(self, networks, receptions).map(
    ({ avoid, peer, cuts_off }) => `${avoid ? 'own' : peer} ${cuts_off}`,
  );

test('lost packets are blamed on the node at fault, for the networks that need them', () => {
  assert.deepEqual(judge(), []);
  assert.deepEqual(judge(from('n2', tiny_mtu), from('n3', tiny_mtu)), ['own usual,jumbo']);
  assert.deepEqual(judge(from('n2', 8_950), from('n3', null)), ['u-n2 jumbo']);
  assert.deepEqual(judge(from('n2', 8_950, true), from('n3', null)), []);
});

test('an interface must have room for the headers of the tunnel', () => {
  const cutOffAt = (mtu: number) => underlayProblem(self, networks, { ifname: 'eth0', mtu })?.cuts_off;
  assert.deepEqual([9_000, 1_500, 1_499].map(cutOffAt), [undefined, ['jumbo'], ['usual', 'jumbo']]);
});
