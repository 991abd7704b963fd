import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Params } from '../../../config/model.ts';
import { init, instanceAdd, stateWith } from '../../../config/testing/fixtures.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { surveyLocalConsoles } from './console-survey.ts';

/**
 * Surveys the consoles of a guest. The fake driver has no `describe` on purpose, because that call would thaw
 * a guest that is frozen for a snapshot.
 */
function survey(hvparams: Params, kind: 'unix' | 'none', running = true) {
  const state = stateWith(init, instanceAdd('web1'));
  const instance = { ...state.list('instances')[0]!, hvparams };
  const socket = () => ({ kind, path: '', message: '' });
  const driver = {
    name: 'kvm',
    list: async () => (running ? [instance] : []),
    console: socket,
    screen: socket,
  };
  const drivers = { hypervisors: new Map([[instance.hypervisor, driver]]) } as unknown as Drivers;
  return surveyLocalConsoles({ env: createTestEnv(), state, drivers }, instance);
}

test('a missing console has a reason that says what to set, and fits into a close reason', async () => {
  assert.equal(await survey({}, 'unix', false), null);
  assert.deepEqual(await survey({}, 'unix'), { no_serial: null, no_vnc: null, spice: null });
  const disabled = (await survey({ vga: 'none', serial_console: false }, 'none'))!;
  const older = (await survey({}, 'none'))!;
  assert.match(disabled.no_serial!, /serial_console=true/);
  assert.match(disabled.no_vnc!, /no graphics card.*vga=std/);
  assert.match(older.no_vnc!, /Restart it/);
  for (const reason of [disabled.no_serial, disabled.no_vnc, older.no_vnc])
    assert.ok(Buffer.byteLength(reason!) <= 123);
});
