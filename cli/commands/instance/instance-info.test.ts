import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceInfoLines } from './instance-info.ts';

test('instance info begins with state, node, memory, CPUs and addresses, and groups the rest', () => {
  const lines = instanceInfoLines({
    name: 'web1',
    status: 'ERROR_up',
    pnode: 'n1',
    'pnode.group': 'default',
    addresses: ['10.0.0.2'],
    beparams: { minmem: 512, maxmem: 2048, vcpus: 2 },
    oper_ram: 1024,
    oper_vcpus: 2,
    disk_template: 'mirror',
    snodes: ['n2'],
    mirror: 'behind on n2',
    'disk.sizes': [10_240],
  });
  assert.deepEqual(lines.slice(0, 12), [
    'Instance web1',
    '  State:          running, but should be stopped (ERROR_up)',
    '  Node:           n1 (group default)',
    '  Memory:         512 MiB to 2.0 GiB (currently 1.0 GiB)',
    '  CPUs:           2',
    '  Addresses:      10.0.0.2',
    '',
    'Storage',
    '  Template:       mirror',
    '  Secondary node: n2',
    '  Replication:    out of sync on n2',
    '  Disk 0:         10.0 GiB',
  ]);
});

test('a description keeps its lines, indented and without control characters', () => {
  const lines = instanceInfoLines({ name: 'web1', description: 'Shop\r\n\nState: \u001b[2J\rup\n' });
  assert.deepEqual(lines.slice(1, 4), ['  Description:    Shop', '', '                  State: ?[2J?up']);
  assert.match(lines[4]!, /^ {2}\w+:/);
});
