import assert from 'node:assert/strict';
import { test } from 'node:test';
import { guestOptions } from './guest-options.ts';

function options({ level = 6, inherited = {}, params = {}, gate = { traffic: {} } }) {
  const cluster = { feature_level: level, hvparams: {}, os_hvp: {}, diskparams: { mirror: inherited } };
  const world = {
    state: { get: (table) => (table === 'cluster' ? cluster : undefined) },
    drivers: { mirror: { status: async () => [{ role: 'primary', ...gate }] } },
  };
  const instance = { hypervisor: 'kvm', os: '', hvparams: {} };
  return guestOptions(world, { instance, disk: { dev_type: 'mirror', params } }, 'f');
}

test('a guest forwards its flushes unless the level or the parameter fast-path forbids it', async () => {
  const [off, on] = [{ 'fast-path': false }, { 'fast-path': true }];
  assert.deepEqual(await options({}), { flush_socket: 'f' });
  assert.deepEqual(await options({ inherited: off, params: on }), { flush_socket: 'f' });
  for (const given of [{ level: 4 }, { inherited: off }, { params: off }])
    assert.deepEqual(await options(given), {});
});

test('the gate of release 0.2.0 gets no announcements', async () => {
  assert.deepEqual(await options({ gate: {} }), { flush_socket: 'f', has_old_gate: true });
});
