/** A job that begins after a host has died, but before anybody has noticed, must leave the surviving replica in sync. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

const ops = [
  ['GROW_DISK', { disk: 0, amount: 64, wait_for_sync: false }],
  ['REPLACE_DISKS', { mode: 'replace_on_secondary' }],
  ['REPLACE_DISKS', { mode: 'replace_on_primary' }],
  ['REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n3' }],
  ['REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n3', early_release: true }],
  ['SET_PARAMS', { disks: [['add', -1, { size: 64 }]], wait_for_sync: false }],
  ['SET_PARAMS', { disk_template: 'file' }],
  ['ACTIVATE_DISKS', {}],
  ['DEACTIVATE_DISKS', {}],
  ['RECREATE_DISKS', {}],
  ['VERIFY_DISKS', {}],
  ['REINSTALL', {}],
  ['RENAME', { new_name: 'www' }],
  ['STARTUP', {}],
  ['SHUTDOWN', {}],
  ['REBOOT', { reboot_type: 'hard' }],
  ['MIGRATE', {}],
  ['FAILOVER', {}],
];

async function check(op, up, dead, survivor) {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up });
  lead(world, 1, {
    call({ node }) {
      if (node !== dead) return;
      world.nodes.get(dead).guests.clear();
      world.evidence.set(dead, { kind: 'power', text: 'off' });
    },
  });
  const result = await runOp(world, op);
  const { disks, owner } = world.state.get('instances', 'inst-web');
  assert.doesNotMatch(String(result), /unknown|invalid/);
  for (const disk of disks) {
    const good = world.state.get('disks', disk).mirror?.in_sync ?? [owner.node];
    assert.ok(good.includes(survivor), `up=${up}: only ${good} has ${disk}; the result was ${result}`);
  }
}

for (const [verb, params] of ops)
  for (const [role, dead, survivor] of [
    ['primary', 1, 2],
    ['secondary', 2, 1],
  ])
    test(`${verb} ${JSON.stringify(params)} with a dead ${role}`, async () => {
      const op = { OP_ID: `OP_INSTANCE_${verb}`, instance_name: 'web', ...params };
      for (const up of [true, false]) await check(op, up, node_uuid(dead), node_uuid(survivor));
    });
