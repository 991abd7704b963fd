import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createState } from '../../../config/store/state.ts';
import { init, instanceAdd, nodeJoin, stateWith, tokenAdd } from '../../../config/testing/fixtures.ts';
import { ssconfOf } from './ssconf.ts';

test('ssconf: one value a line, as scripts read it; nothing in no cluster', () => {
  assert.deepEqual(ssconfOf(createState(), ''), {});
  const state = stateWith(init, tokenAdd('t'), nodeJoin(2, 't'), instanceAdd('i1'));
  const files = ssconfOf(state, 'n2');
  const [first, second] = state.list('nodes');
  assert.equal(files.master_node, 'n2\n');
  assert.equal(files.node_list, `${first!.name}\n${second!.name}\n`);
  assert.equal(files.node_primary_ips?.split('\n')[1], `${second!.name} ${second!.primary_ip}`);
  assert.equal(files.node_vm_capable?.split('\n')[0], `${first!.name}=True`);
  assert.equal(files.instance_list, `${state.list('instances')[0]!.name}\n`);
  assert.equal(files.release_version, '3.0.2\n');
  assert.equal(files.offline_nodes, '');
  assert.match(files.hvparams_kvm ?? '', /^serial_console=true$/m);
});
