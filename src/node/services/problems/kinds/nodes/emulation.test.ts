import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceAdd, now, stateWith, three_nodes } from '../../../../../config/testing/fixtures.ts';
import { verified } from '../../testing/verify.ts';

const codes = ['ENODEHV', 'EINSTANCEUNSUITABLENODE'];
const findings = (state, answer) => verified(state, { answers: { 'node-1': answer }, codes });
const guests = [{ name: 'web1', uuid: 'instance-web1', epoch: 1, state: 'running', accel: 'tcg' }] as const;
const broken = { accel: 'tcg', reason: 'KVM does not work here', emulation_allowed: false } as const;
const state = stateWith(...three_nodes, instanceAdd('web1'));

test('an emulated guest is an error, also after KVM has begun to work', () => {
  const found = findings(state, { accelerator: broken, guests }).join('\n');
  assert.match(found, /^WARNING,ENODEHV,node,node1,.*KVM does not work here/m);
  assert.match(found, /^ERROR,.*web1,is emulated on node node1/m);
  const later = findings(state, { accelerator: { ...broken, accel: 'kvm' }, guests });
  assert.match(later.join('\n'), /^ERROR,.*KVM works there now.*instance reboot web1/);
});

test('emulation in a lab or by choice is no fault, and an older agent does not say', () => {
  const lab = { ...broken, emulation_allowed: true };
  assert.deepEqual(findings(state, { accelerator: lab, guests }), []);
  assert.deepEqual(findings(state, { guests }), []);
  const chosen = stateWith(...three_nodes, instanceAdd('web1'), {
    type: 'instance-set',
    time: now,
    uuid: 'instance-web1',
    if_epoch: null,
    changes: { hvparams: { kvm_flag: 'disabled' } },
  });
  assert.deepEqual(findings(chosen, { accelerator: { ...broken, accel: 'kvm' }, guests }), []);
});
