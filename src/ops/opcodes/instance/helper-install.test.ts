/**
 * Tests that the requirements of an OS definition with `create_untrusted` are checked before anything is
 * created.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('a helper installs once all is there for it; its script is never run on a host', async () => {
  const world = createFakeWorld();
  lead(world, 1);
  const run = async (op: string, more: object) => String(await runOp(world, { OP_ID: `OP_${op}`, ...more }));
  const web = { instance_name: 'web', os_type: 'untrusted' };
  const shape = { mode: 'create', disk_template: 'file', disks: [{ size: 128 }], nics: [], start: false };
  const add = (more = {}) => run('INSTANCE_CREATE', { ...web, ...shape, ...more });
  const fit = { hypervisor: 'kvm', instance_communication: true };

  assert.match(await add(), /create_untrusted.*--install-image IMAGE/);
  await run('CLUSTER_SET_PARAMS', { install_image: '/helper', enabled_hypervisors: ['fake', 'kvm'] });
  assert.match(await add(), /--instance-communication-network NAME/);
  await run('CLUSTER_SET_PARAMS', { instance_communication_network: 'talk' });
  assert.match(await add(), /kvm, not fake/);
  assert.match(await add({ hypervisor: 'kvm' }), /-c yes/);
  await add({ ...fit, instance_name: 'later', forthcoming: true });
  assert.match(
    await add({ ...fit, instance_name: 'later', commit: true }),
    /cannot install a forthcoming instance/,
  );
  assert.ok(world.calls.every(({ verb }) => verb === 'node.check'));

  await add({ ...fit, helper_startup_timeout: 7, helper_shutdown_timeout: 9 });
  assert.match(JSON.stringify(world.calls.at(-1)), /helper\.run.*"timeout_ms":9000.*"startup_ms":7000/);
  assert.match(await run('INSTANCE_REINSTALL', web), /only works for new instances/);
  assert.ok(!world.calls.some(({ verb }) => verb === 'os.create'));
});
