/** Tests the network for instance communication, and the NIC that instances get in it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('the network is made and reaches every group; the NIC comes and goes', async () => {
  const world = createFakeWorld();
  lead(world, 1);
  const run = async (op: string, more: object) => String(await runOp(world, { OP_ID: `OP_${op}`, ...more }));
  const web = { instance_name: 'web', instance_communication: true };
  const add = (more = {}) =>
    run('INSTANCE_CREATE', {
      ...web,
      mode: 'create',
      disk_template: 'diskless',
      disks: [],
      nics: [{}],
      ...more,
    });
  const addresses = () => world.state.list('instances')[0]!.nics.map(({ ip }) => ip);
  assert.match(await add(), /needs a network/);
  await run('CLUSTER_SET_PARAMS', { instance_communication_network: 'talk' });
  await run('NETWORK_RENAME', { network_name: 'talk', new_name: 'chat' });
  await run('GROUP_ADD', { group_name: 'later' });
  const links = world.state.list('groups').map(({ networks = {} }) => Object.values(networks)[0]?.['link']);
  assert.deepEqual(links, ['communication_rt', 'communication_rt']);
  await add({ forthcoming: true });
  assert.match(await add({ commit: true }), /^n\d$/);
  assert.deepEqual(addresses(), [null, '169.254.0.1']);
  assert.equal(await run('INSTANCE_SET_PARAMS', web), '');
  await run('INSTANCE_SET_PARAMS', { ...web, instance_communication: false });
  assert.deepEqual(addresses(), [null]);
  await run('INSTANCE_SET_PARAMS', { ...web, nics: [['add', -1, {}]] });
  assert.deepEqual(addresses(), [null, null, '169.254.0.1']);
  await run('INSTANCE_SET_PARAMS', { ...web, instance_communication: false });
  assert.deepEqual(addresses(), [null, null]);
  for (const { name } of world.state.list('groups'))
    await run('NETWORK_DISCONNECT', { network_name: 'chat', group_name: name });
  assert.match(await run('NETWORK_REMOVE', { network_name: 'chat' }), /instance_communication_network/);
  await run('CLUSTER_SET_PARAMS', { instance_communication_network: '' });
  assert.equal(await run('NETWORK_REMOVE', { network_name: 'chat' }), 'null');
});
