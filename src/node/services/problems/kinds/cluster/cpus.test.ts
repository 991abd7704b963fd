import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../../../config/commands.ts';
import type { CpuSupport } from '../../../../../config/model.ts';
import {
  accept,
  instanceAdd,
  refuses,
  stateWith,
  three_nodes,
  now as time,
} from '../../../../../config/testing/fixtures.ts';
import { checkHvConflicts } from '../../../../../ops/opcodes/common/param-check.ts';
import { verifiedConfiguration } from '../../testing/verify.ts';

const toLevel = (feature_level: number): Command => ({
  type: 'cluster-set',
  time,
  changes: { feature_level },
});
const setCpuType = (cpu_type: string): Command => ({
  type: 'cluster-set',
  time,
  changes: { hvparams: { kvm: { cpu_type } } },
});

function record(node: number, models: readonly string[], vendor = 'GenuineIntel'): Command {
  const support: CpuSupport = { accel: 'kvm', vendor, models, flags: [] };
  return { type: 'node-cpus', time, uuid: `node-${node}`, cpu_support: [support] };
}

const both = ['Broadwell-v4', 'Haswell-v4'];
const web1 = instanceAdd('web1', 'diskless', { hypervisor: 'kvm' });

test('verify suggests the common CPU where nodes differ, and says which nodes it cannot cover', () => {
  const state = stateWith(...three_nodes, toLevel(3), web1, record(1, both), record(2, both));
  const warnings = () =>
    verifiedConfiguration(state)
      .filter(([, , type]) => type === 'group')
      .join('\n');
  assert.equal(warnings(), '');
  accept(state, record(2, ['Haswell-v4']));
  assert.match(warnings(), /^WARNING.*unable to migrate to node2; set cpu_type=common \(now Haswell-v4\)/);
  accept(state, setCpuType('common'));
  assert.match(warnings(), /^WARNING.*not known yet: node3$/);
  accept(state, record(3, ['EPYC-v3'], 'AuthenticAMD'));
  assert.match(warnings(), /^WARNING.*differ: \(node1, node2\), \(node3\)$/);
  accept(state, record(3, both));
  assert.equal(warnings(), '');
});

test('the common CPU needs feature level 3, and a lower level forgets what the nodes recorded', () => {
  const state = stateWith(...three_nodes, toLevel(3), web1, record(1, both), setCpuType('common'));
  const check = () => checkHvConflicts(state.get('cluster', 'cluster')!, state.list('instances')[0]!);
  check();
  refuses(state, toLevel(2), 'in-use', /does not support cpu_type=common/);
  accept(state, setCpuType(''));
  accept(state, toLevel(2));
  assert.ok(state.list('nodes').every((node) => !('cpu_support' in node)));
  refuses(state, record(1, both), 'invalid', /needs feature level 3/);
  // An older release applies these two commands, so this one must too.
  accept(state, setCpuType('common'));
  assert.throws(check, /cpu_type=common needs feature level 3/);
  accept(state, toLevel(1));
});
