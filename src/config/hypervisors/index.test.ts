import assert from 'node:assert/strict';
import test from 'node:test';
import { hypervisorHas, hypervisors, hypervisorTraits } from './index.ts';

test('every parameter has one line of help and a valid default of its type', () => {
  for (const { params } of Object.values(hypervisors)) {
    for (const [name, parameter] of Object.entries(params)) {
      assert.match(parameter.help, /^.{10,110}$/, name);
      if (parameter.default === null) continue;
      assert.equal(typeof parameter.default, parameter.type, name);
      assert.ok(parameter.accepts(parameter.default), name);
    }
  }
});

test('an unknown hypervisor has no traits and no features', () => {
  assert.equal(hypervisorTraits('constructor'), undefined);
  assert.equal(hypervisorHas('lxc', 'migration'), false);
});
