/**
 * Jobs resume across an upgrade, so the steps that create an instance must stay as they are for each source
 * of data.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput, Step } from '../../../../config/model.ts';
import { addVault } from '../../../testing/backup-scenarios.ts';
import { createFakeWorld, node_uuid } from '../../../testing/fake-world.ts';
import { lead, runOp } from '../../../testing/harness.ts';

const osparams = { 'os-image': '/srv/raw' };
const add = (more: object): OpInput => ({
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'new',
  mode: 'create',
  pnode: 'n1',
  start: false,
  disk_template: 'file',
  disks: [{ size: 128 }],
  nics: [],
  os_type: 'plain',
  ...more,
});
const copy = { instance_name: 'web', new_name: 'new', pnode: 'n1' };
const clone = { OP_ID: 'OP_INSTANCE_CLONE', ...copy, start: false };
const restore = { OP_ID: 'OP_BACKUP_RESTORE', ...copy, target: 'vault' };
const imported = add({ mode: 'import', src_path: 'web', compress: 'gzip' });
const sender = { source_instance_name: 'web', source_handshake: [0, 'd', 's'], source_x509_ca: 'cert' };

/** The instances `web` and `reserved` name an OS image, which must not be written over a copy of `web`. */
const preparation: readonly OpInput[] = [
  { OP_ID: 'OP_CLUSTER_SET_PARAMS', install_image: '/helper', instance_communication_network: 'talk' },
  { OP_ID: 'OP_IMAGE_ADD', image_name: 'debian', source: '/srv/debian', node_name: 'n1' },
  add({ instance_name: 'reserved', osparams, forthcoming: true }),
  add({ instance_name: 'web', osparams }),
  { OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', target_node: 'n3' },
];

async function stepsOf(op: OpInput): Promise<readonly Step[]> {
  const world = createFakeWorld();
  const storage = { enabled_disk_templates: ['file', 'sharedfile', 'plain'], volume_group_name: 'xenvg' };
  world.apply({
    type: 'cluster-set',
    time: 1,
    changes: { ...storage, enabled_hypervisors: ['fake', 'kvm'] },
  });
  world.nodes.get(node_uuid(1))!.disks.add('old');
  addVault(world);
  lead(world, 1);
  for (const each of preparation) await runOp(world, each);
  const steps: Step[] = [];
  world.onApplied(() => {
    for (const step of world.state.list('steps')) steps[step.step] = step;
  });
  await runOp(world, op);
  for (const { status, ops } of world.state.list('jobs'))
    assert.equal(status, 'success', String(ops[0]!.result));
  return steps;
}

/** Each step is `name:verb`, or only its name if the verb is `learn`. */
const cases: readonly (readonly [string, OpInput, string])[] = [
  ['nothing', add({ no_install: true }), 'plan check:node.check add:commit create-disk-0:disk.create'],
  [
    'an OS definition',
    add({ start: true }),
    `plan check:node.check add:commit create-disk-0:disk.create install:os.create admin-up:commit
    start:instance.start`,
  ],
  [
    'an untrusted OS definition',
    add({ os_type: 'untrusted', hypervisor: 'kvm', instance_communication: true }),
    'plan check:node.check helper add:commit create-disk-0:disk.create install:helper.run',
  ],
  [
    'an image',
    add({ osparams }),
    'plan check:node.check add:commit create-disk-0:disk.create image:os.image',
  ],
  [
    'the image of a reservation',
    add({ instance_name: 'reserved', commit: true }),
    'plan check:node.check add:commit create-disk-0:disk.create image:os.image',
  ],
  [
    'an image for each disk',
    add({ no_install: true, disks: [{ size: 128 }, { size: 128 }], skein_disk_images: ['', 'debian'] }),
    `plan check:node.check add:commit create-disk-0:disk.create create-disk-1:disk.create
    image-1:os.image`,
  ],
  [
    'an export',
    imported,
    `source describe:backup.describe as-it-was plan check:node.check add:commit create-disk-0:disk.create
    restore-0:backup.restore tell-os:os.rename`,
  ],
  [
    'another cluster',
    add({ mode: 'remote-import', ...sender, osparams }),
    `plan check:node.check listen:transfer.listen add:commit create-disk-0:disk.create
    receive-disks:transfer.receive confirm:transfer.confirm grow-0:commit grow-0:disk.grow tell-os:os.rename`,
  ],
  [
    'another instance',
    clone,
    `source plan check:node.check add:commit create-disk-0:disk.create clone:instance.clone
    tell-os:os.rename`,
  ],
  [
    'a backup',
    restore,
    `find-node find:backup.find settings plan check:node.check add:commit create-disk-0:disk.create
    restore:backup.load`,
  ],
  [
    'adopted volumes',
    add({ disk_template: 'plain', disks: [{ adopt: 'old' }] }),
    'adopt-source-0 adopt-size-0:disk.inspect plan check:node.check add:commit adopt-UUID:disk.adopt',
  ],
];

const shown = ({ name, verb }: Step): string =>
  verb === 'learn' ? name : `${name.replace(/uuid-\d+/, 'UUID')}:${verb}`;

for (const [source, op, expected] of cases)
  test(`an instance is created from ${source} in the expected steps`, async () => {
    assert.deepEqual((await stepsOf(op)).map(shown), expected.split(/\s+/));
  });

test('a recorded request has the fields that a leader of an earlier release reads', async () => {
  const recorded = async (op: OpInput, step: string) =>
    (await stepsOf(op)).find(({ name }) => name === step)?.result;
  const unused = { sender: null, install: false, check_os: false };
  const copied = { ...unused, source: null, is_clone: true };
  const source = { node: null, name: 'web' };
  assert.partialDeepStrictEqual(await recorded(imported, 'as-it-was'), { ...unused, source, compress: true });
  assert.partialDeepStrictEqual(await recorded(clone, 'source'), { create: copied });
  assert.partialDeepStrictEqual(await recorded(restore, 'settings'), copied);
});

test('files on another node are read from there, and images of the catalog are not', async () => {
  const disks = [{ size: 128 }, { size: 128 }];
  const from = async (skein_images_node) =>
    (
      await stepsOf(
        add({ no_install: true, disks, skein_disk_images: ['/srv/a', 'debian'], skein_images_node }),
      )
    )
      .filter(({ verb }) => verb === 'os.image')
      .map(({ args }) => args.from);
  assert.deepEqual(await from('n2'), [node_uuid(2), undefined]);
  assert.deepEqual(await from('n1'), [undefined, undefined]);
});
