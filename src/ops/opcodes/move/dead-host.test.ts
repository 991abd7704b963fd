import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { runsOn, strandWeb, web } from '../../testing/scenario.ts';
import { NodeCallError } from '../../types.ts';
import { locksToLeave } from './dead-host.ts';

const op = (verb: string, more = {}) => ({
  OP_ID: `OP_INSTANCE_${verb}`,
  instance_name: 'web',
  ...(verb === 'REBOOT' && { reboot_type: 'hard' }),
  ...more,
});

function stranded(template: string, world = createFakeWorld()) {
  strandWeb(world, template, 'horizon');
  lead(world, 1);
  return world;
}

for (const template of ['sharedfile', 'mirror', 'diskless']) {
  for (const verb of ['STARTUP', 'REBOOT'])
    test(`${verb} starts a ${template} instance elsewhere, and its dry run moves nothing`, async () => {
      const world = stranded(template);
      assert.equal(await runOp(world, op(verb, { dry_run: true })), null);
      assert.equal(web(world)!.owner.node, node_uuid(1));
      assert.equal(await runOp(world, op(verb)), null);
      assert.deepEqual(runsOn(world), [web(world)!.owner.node]);
      assert.equal(web(world)!.owner_log.at(-1)!.evidence.kind, 'horizon');
    });

  test(`a ${template} instance is removed with the disks that other nodes have`, async () => {
    const world = stranded(template);
    assert.equal(await runOp(world, op('REMOVE')), null);
    assert.equal(web(world), undefined);
    assert.equal(world.nodes.get(node_uuid(2))!.disks.size, 0);
  });
}

for (const [template, verb] of [
  ['sharedfile', 'STARTUP'],
  ['sharedfile', 'REMOVE'],
  ['file', 'REMOVE'],
] as const)
  test(`${verb} of a ${template} instance that no keeper guards needs more than silence`, async () => {
    const world = createFakeWorld();
    world.apply({ type: 'cluster-set', time: 1, changes: { ha: { autorepair: 'off' } } });
    stranded(template, world);
    assert.match(String(await runOp(world, op(verb))), /must be fenced/);
    assert.deepEqual([web(world)!.owner.node, web(world)!.admin_state], [node_uuid(1), 'down']);
    world.evidence.set(node_uuid(1), { kind: 'power', text: 'off' });
    assert.equal(await runOp(world, op(verb)), null);
  });

test('a replica that is out of sync is neither started nor deleted', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up: false });
  lead(world, 1);
  const { uuid, owner } = web(world)!;
  world.apply({ type: 'mirror-secondary', time: 1, uuid, if_epoch: owner.epoch, node: node_uuid(3) });
  world.evidence.set(owner.node, { kind: 'power', text: 'off' });
  world.apply({ type: 'node-health', time: 1, uuid: owner.node, health: 'lost', reason: '', if_boot: 1 });
  assert.match(String(await runOp(world, op('STARTUP'))), /in sync only on n1/);
  assert.match(String(await runOp(world, op('REMOVE'))), /nothing was removed/);
});

test('a start that fails on the new node leaves the instance stopped', async () => {
  const world = createFakeWorld();
  strandWeb(world);
  lead(world, 1, {
    call({ verb }) {
      if (verb === 'instance.start') throw new NodeCallError('failed', 'no kernel');
    },
  });
  assert.match(String(await runOp(world, op('STARTUP'))), /no kernel/);
  assert.equal(web(world)!.admin_state, 'down');
});

test('the start of an instance whose primary replica is outdated locks the secondary node', () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up: false });
  const outdated = [{ node: node_uuid(1), fault: 'missing' }];
  function get(table, key) {
    const found = world.state.get(table, key);
    return table === 'disks' ? { ...found, mirror: { ...found.mirror, outdated } } : found;
  }
  const locksSecondary = (state) => locksToLeave(state, 'web').some(({ name }) => name === 'node/node-2');
  assert.equal(locksSecondary(world.state), false);
  assert.equal(locksSecondary({ get, find: (table, term) => world.state.find(table, term) }), true);
});
