import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InstanceRow } from './instance-row.ts';

test('an instance is not in sync while only a state disk is behind, because it cannot fail over', () => {
  const nodes = ['n1', 'n2'];
  const disks = new Map([
    ['data', { uuid: 'data', mirror: { nodes, in_sync: nodes } }],
    ['tpm', { uuid: 'tpm', role: 'tpm', mirror: { nodes, in_sync: ['n1'] } }],
  ]);
  const context = {
    state: { get: (_table: string, uuid: string) => disks.get(uuid) },
    live: new Map([['n1', { mirrors: [{ disk: 'tpm', left_bytes: 1, problem: 'no space' }] }]]),
    heard: () => undefined,
  };
  const instance = { primary_node: 'n1', disks: [...disks.keys()] };
  assert.equal(new InstanceRow(context as never, instance as never).mirror, 'behind on n2: no space');
});
