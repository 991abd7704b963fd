import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeInfoLines } from './node-info.ts';

const healthy = {
  name: 'n2',
  health: 'member',
  condition: 'member',
  health_reason: 'joined',
  voter: true,
  group: 'default',
  pip: '192.0.2.2',
  sip: '192.0.2.2',
  pinst_list: ['db', 'web'],
  sinst_list: [],
  mfree: 512,
  mtotal: 2048,
  watchdog: 'time only: no watchdog',
};

test('state, role and instances come first', () => {
  assert.deepEqual(nodeInfoLines(healthy).slice(0, 15), [
    'Node n2',
    '  State:          healthy',
    '  Role:           voter',
    '  Group:          default',
    '  Address:        192.0.2.2',
    '',
    'Instances',
    '  Primary:        db, web',
    '  Secondary:      none',
    '',
    'Resources',
    '  Memory:         512 MiB free of 2.0 GiB',
    '',
    'High availability',
    '  Fencing:        lease timeout only: no watchdog',
  ]);
});

test('a node that is down says why, and shows no resources that it has not reported', () => {
  const down = { health: 'lost', condition: 'lost,repaired', health_reason: 'no heartbeat', drained: true };
  const lines = nodeInfoLines({ ...healthy, ...down, mfree: null, mtotal: null });
  assert.deepEqual(lines.slice(1, 3), [
    '  State:          down, no instance depends on it, drained',
    '  Reason:         no heartbeat',
  ]);
  assert.ok(!lines.includes('Resources'));
});
