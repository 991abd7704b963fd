import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isProtected } from '../../../config/ha/protected.ts';
import { canMigrate } from '../../planning/can-migrate.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

type Dict = Readonly<Record<string, unknown>>;

async function setUp() {
  const world = createFakeWorld();
  lead(world, 1);
  const run = async (op: string, more: Dict) => String(await runOp(world, { OP_ID: `OP_${op}`, ...more }));
  await run('CLUSTER_SET_PARAMS', { enabled_hypervisors: ['xen-pvm', 'xen-hvm', 'kvm', 'fake'] });
  const usual = {
    mode: 'create',
    disk_template: 'sharedfile',
    disks: [{ size: 128 }],
    nics: [{}],
    start: false,
  };
  const create = (instance_name: string, more: Dict = {}) =>
    run('INSTANCE_CREATE', { ...usual, instance_name, os_type: 'noop', pnode: 'n1', ...more });
  return { world, run, create };
}

test('what Xen cannot use is refused when it is configured', async () => {
  const { run, create } = await setUp();
  assert.equal(await create('web'), 'n1');
  const modify = (more: Dict) => run('INSTANCE_SET_PARAMS', { instance_name: 'web', ...more });
  for (const said of [
    await create('db', { disk_template: 'mirror', snode: 'n2' }),
    await modify({ disk_template: 'mirror' }),
  ])
    assert.match(said, /hypervisor xen-pvm does not support the disk template mirror/);
  for (const said of [
    await create('db', { nics: [{ mode: 'user' }] }),
    await modify({ nics: [['add', -1, { mode: 'user' }]] }),
    await run('CLUSTER_SET_PARAMS', { nicparams: { mode: 'user' } }),
  ])
    assert.match(said, /does not support the NIC mode user/);
  assert.match(
    await create('db', { disks: [{ size: 128, 'total-iops': 100 }] }),
    /does not support I\/O limits/,
  );
  const routed = { hypervisor: 'xen-hvm', nics: [{ mode: 'routed', ip: '192.0.2.9' }] };
  assert.match(await create('db', routed), /set nic_type=paravirtual/);
  assert.match(await modify({ hvparams: { use_bootloader: true } }), /requires bootloader_path/);
  const limited = { group_name: 'default', diskparams: { sharedfile: { 'total-iops': 100 } } };
  assert.match(await run('GROUP_SET_PARAMS', limited), /does not support I\/O limits/);
  await run('CLUSTER_SET_PARAMS', { enabled_disk_templates: ['sharedfile', 'rbd'] });
  assert.match(await create('db', { disk_template: 'rbd' }), /access=kernelspace/);
});

test('HVM guests do not fail over automatically, and local disks do not migrate', async () => {
  const { world, create } = await setUp();
  await create('pv');
  await create('hvm', { hypervisor: 'xen-hvm' });
  await create('local', { disk_template: 'file' });
  const cluster = world.state.get('cluster', 'cluster')!;
  const found = world.state
    .list('instances')
    .map((each) => [each.name, [isProtected(cluster, each, [], null, 0, null), canMigrate(cluster, each)]]);
  assert.deepEqual(Object.fromEntries(found), {
    pv: [true, true],
    hvm: [false, true],
    local: [false, false],
  });
});
