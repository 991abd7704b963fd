import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Params } from '../../../config/model.ts';
import { consoleData } from './console-data.ts';

const of = (hvparams: Params, port?: number) =>
  consoleData({ name: 'web', hypervisor: 'kvm' }, hvparams, 'n1', port);

test('the serial console comes first, then the screen, where its host has told the port', () => {
  const vnc = { serial_console: false, vnc_bind_address: '192.0.2.1' };
  assert.equal(of({ ...vnc, serial_console: true }, 5903).kind, 'ssh');
  assert.deepEqual(of(vnc, 5903), {
    instance: 'web',
    kind: 'vnc',
    host: '192.0.2.1',
    port: 5903,
    display: 3,
  });
  assert.deepEqual(of({ serial_console: false, spice_bind: '::' }, 40_000), {
    instance: 'web',
    kind: 'spice',
    host: '::',
    port: 40_000,
  });
  assert.equal(of({ ...vnc, vnc_bind_address: '/run/screens' }).kind, 'msg');
});
