/** The parameters and images with which an import keeps a guest's hardware. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createFakeWorld } from '../../../testing/fake-world.ts';
import { lead, runOp } from '../../../testing/harness.ts';
import type { NodeVerbs } from '../../../verbs/node-verbs.ts';

const smbios_uuid = '564d0102-0304-4506-8708-090a0b0c0d0e';

function cluster(t: TestContext) {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm'], feature_level: 6 } });
  t.after(lead(world, 1).stop);
  const run = async (name: string, given: object = {}): Promise<string> =>
    String(await runOp(world, { OP_ID: `OP_${name}`, instance_name: 'web', ...given }));
  const usual = {
    mode: 'create',
    pnode: 'n1',
    start: false,
    disk_template: 'file',
    disks: [{ size: 128 }],
    nics: [],
  };
  const create = (given: object) => run('INSTANCE_CREATE', { ...usual, no_install: true, ...given });
  const restore = (instance_name: string) =>
    run('INSTANCE_CREATE', { ...usual, mode: 'import', src_path: 'web', instance_name });
  return { world, run, create, restore };
}

test('only the original has its SMBIOS UUID', async (t) => {
  const { world, run, create, restore } = cluster(t);
  const uuidOf = (name: string) =>
    world.state.list('instances').find((each) => each.name === name)!.hvparams['smbios_uuid'];
  await create({ hvparams: { smbios_uuid } });
  await run('BACKUP_EXPORT', { target_node: 'n3' });
  await run('INSTANCE_CLONE', { new_name: 'clone', start: false });
  await run('INSTANCE_RENAME', { new_name: 'old', name_check: false, ip_check: false });
  await restore('web');
  assert.deepEqual(['old', 'clone', 'web'].map(uuidOf), [smbios_uuid, undefined, undefined]);
  for (const instance_name of ['old', 'web']) await run('INSTANCE_REMOVE', { instance_name });
  for (const name of ['copy', 'web']) await restore(name);
  assert.deepEqual(['copy', 'web'].map(uuidOf), [undefined, smbios_uuid]);
  const hvparams = { kvm: { smbios_uuid } };
  for (const defaults of [{ hvparams }, { os_hvp: { plain: hvparams } }])
    assert.match(
      String(await runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...defaults })),
      /only be set for one instance/,
    );
});

test('disks that the guest would not find are refused', async (t) => {
  const { run, create } = cluster(t);
  const hvparams = { disk_type: 'scsi-hd', scsi_controller_type: 'mptsas1068', tpm: true, boot_disk: 7 };
  assert.equal(await create({ hvparams, disks: Array(8).fill({ size: 128 }) }), 'n1');
  const modify = (given: object) => run('INSTANCE_SET_PARAMS', given);
  assert.match(await modify({ disks: [['add', -1, { size: 128 }]] }), /can have 8 disks/);
  assert.match(await modify({ disks: [['remove', 0, {}]] }), /boot_disk=7/);
  assert.match(await modify({ hvparams: { uefi: true } }), /firmware has no driver/);
});

test('images beyond the disks fill the state disks', async (t) => {
  const { world, create } = cluster(t);
  const from = (...skein_disk_images: string[]) =>
    create({ hvparams: { uefi: true, tpm: true }, skein_disk_images });
  assert.match(await from('', '', '', '/srv/more'), /more images than/);
  for (const wrong of ['/srv/../disk', 'srv/disk']) assert.match(await from(wrong), /image name/);
  assert.equal(await from('/srv/disk', '', '/srv/tpm'), 'n1');
  const written = world.calls
    .filter(({ verb }) => verb === 'os.image')
    .map(({ args }) => args as NodeVerbs['os.image']['args']);
  assert.deepEqual(
    written.map(({ image, disk }) => [image, world.state.get('disks', disk!.spec.uuid)!.role]),
    [
      ['/srv/disk', undefined],
      ['/srv/tpm', 'tpm'],
    ],
  );
});
