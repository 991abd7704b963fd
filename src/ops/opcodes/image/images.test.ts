import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';
import { withoutMedia } from '../backup/restore-media.ts';

async function setUp() {
  const world = createFakeWorld();
  lead(world, 1);
  const run = async (op: string, more: object) => String(await runOp(world, { OP_ID: `OP_${op}`, ...more }));
  await run('CLUSTER_SET_PARAMS', { enabled_hypervisors: ['kvm', 'fake'] });
  await run('IMAGE_ADD', { image_name: 'debian', source: 'https://images.example.org/d.qcow2' });
  const file = { format: 'iso', sha256: '0'.repeat(64), file_bytes: 1, disk_bytes: 1 } as const;
  world.apply({
    type: 'image-add',
    time: 1,
    image: { uuid: 'i', name: 'setup', source: '/a', nodes: [], ...file },
  });
  const shape = { mode: 'create', disk_template: 'file', disks: [{ size: 128 }], nics: [], no_install: true };
  const add = (osparams: object, more = {}) =>
    run('INSTANCE_CREATE', { instance_name: 'web', ...shape, osparams, ...more });
  return { world, run, add };
}

test('an instance that could not be made from an image is refused before anything is created', async () => {
  const { world, add } = await setUp();
  assert.match(await add({ 'os-image': 'fedora' }), /there is no image "fedora"/);
  assert.match(
    await add({ 'os-image': 'debian' }, { disks: [{ size: 32 }], ignore_ipolicy: true }),
    /needs a disk of 64 MiB/,
  );
  assert.match(await add({ 'os-iso': 'debian' }), /is a disk image, not an ISO/);
  assert.match(await add({ 'cloud-init': 'yes' }, { hypervisor: 'fake' }), /needs the hypervisor kvm/);
  assert.match(
    await add({ 'cloud-init': 'yes' }, { hvparams: { cdrom2_image_path: '/a' } }),
    /needs the CD-ROM drive/,
  );
  assert.match(await add({ 'cloud-init': 'yes', 'cloud-init-dns': 'ns1' }), /expected IP addresses/);
  assert.ok(world.calls.every(({ verb }) => verb !== 'disk.create'));
});

test('an ISO cannot be removed from the catalog until it is ejected', async () => {
  const { world, run, add } = await setUp();
  await add({ 'os-iso': 'setup' });
  assert.match(
    await run('IMAGE_REMOVE', { image_name: 'setup' }),
    /eject it first: skein instance eject web/,
  );
  assert.equal(await run('INSTANCE_EJECT', { instance_name: 'web' }), 'null');
  assert.equal(world.calls.at(-1)?.verb, 'instance.eject');
  await run('IMAGE_REMOVE', { image_name: 'setup' });
  assert.deepEqual(
    world.state.list('images').map(({ name }) => name),
    ['debian'],
  );
});

test('the catalog needs feature level 3', async () => {
  const { world, run, add } = await setUp();
  const lower = () => world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } });
  assert.throws(lower, /does not support images/);
  for (const image_name of ['debian', 'setup']) await run('IMAGE_REMOVE', { image_name });
  lower();
  assert.match(
    await run('IMAGE_ADD', { image_name: 'a', source: 'http://example.org/a' }),
    /needs feature level 3/,
  );
  assert.match(await add({ 'cloud-init': 'yes' }), /needs feature level 3/);
});

test('a second ISO is checked, protected and ejected like the first', async () => {
  const { world, run, add } = await setUp();
  const lower = () => world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 3 } });
  const osparams = { 'os-iso2': 'setup' };
  assert.match(await add({ 'os-iso2': 'debian' }), /is a disk image, not an ISO/);
  assert.match(await add({ ...osparams, 'cloud-init': 'yes' }), /both need the second CD-ROM drive/);
  await add(osparams);
  assert.match(await run('IMAGE_REMOVE', { image_name: 'setup' }), /eject it first/);
  assert.throws(lower, /a second ISO/);
  await run('INSTANCE_EJECT', { instance_name: 'web' });
  lower();
  assert.match(await run('INSTANCE_SET_PARAMS', { instance_name: 'web', osparams }), /needs feature level 4/);
  assert.deepEqual(withoutMedia({ hvparams: {}, osparams } as unknown as InstanceBackup).osparams, {});
});

test('devices that the firmware or an older host cannot use are refused', async () => {
  const { world, add } = await setUp();
  const pvscsi = { disk_type: 'scsi', scsi_controller_type: 'pvscsi' };
  assert.match(await add({}, { hvparams: { ...pvscsi, uefi: true } }), /the firmware has no driver/);
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 3 } });
  for (const hvparams of [
    pvscsi,
    { disk_type: 'sata' },
    { nic_type: 'e1000e' },
    { nic_type: 'vmxnet3' },
    { hyperv: true },
  ])
    assert.match(await add({}, { hvparams }), /needs feature level 4/);
});
