import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('a group with too many peers and ports is refused, but a stored one can still shrink', async () => {
  const world = createFakeWorld();
  const allow = Array.from({ length: 200 }, (_, at) => `in tcp 1,3,5,7,9,11,13 from 10.0.0.${at}`);
  world.apply({
    type: 'security-group-add',
    time: 1,
    group: { uuid: 'old', name: 'old', description: '', allow, drop: [] },
  });
  const engine = lead(world, 1);
  const change = { OP_ID: 'OP_FIREWALL_SET_PARAMS', firewall_name: 'old' };
  assert.match(
    String(await runOp(world, { OP_ID: 'OP_FIREWALL_ADD', firewall_name: 'new', allow })),
    /1600 peers and ports/,
  );
  assert.match(String(await runOp(world, { ...change, add_drop: ['in tcp 2'] })), /maximum is 1536/);
  assert.equal(await runOp(world, { ...change, remove_allow: [allow[0]] }), null);
  engine.stop();
});
