/** Each action of the instance pages submits the same opcodes as the command that it shows. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { rowsHandler, startFakeAgent } from '../../cli/testing/fake-agent.ts';
import { because } from '../../src/errors/error-info.ts';
import type { Action } from '../../ui/actions/action.ts';
import { overridesOf, withOverride } from '../../ui/actions/overrides.ts';
import { createAction, type NewInstance } from '../../ui/create/create-action.ts';
import { cloneAction, moveAction, powerAction, removeAction, tagAction } from '../../ui/instances/actions.ts';
import * as backups from '../../ui/instances/backup-actions.ts';
import * as hardware from '../../ui/instances/hardware-actions.ts';
import type { InstanceRow } from '../../ui/instances/instance.ts';
import { describeAction, reinstallAction, renameAction } from '../../ui/instances/settings/actions.ts';
import { cloudInitAction, user_data_option } from '../../ui/instances/settings/cloud-init.ts';
import { machineAction } from '../../ui/instances/settings/machine.ts';
import * as snapshots from '../../ui/instances/snapshot-actions.ts';
import { replaceReplica } from '../../ui/storage/actions.ts';
import { argumentsInShell, assertEquivalent } from './equivalence.ts';

const uuid = '7d1c9a52-3f0e-4b7a-9c55-0a1b2c3d4e5f';
const awkward = `it's "$HOME" \`id\` a,b c\\d; *`;

const web1: InstanceRow = {
  name: 'web1',
  uuid,
  status: 'running',
  pnode: 'n1',
  'pnode.group': 'default',
  os: null,
  tags: [],
  addresses: [],
  'be/vcpus': 1,
  'be/maxmem': 512,
  'disk.sizes': [1024],
  disk_template: 'mirror',
};

const backup = { instance: 'web1', target: 'vault', id: '20260301T021500Z-4f9a1c', time: 1 };

const form: NewInstance = {
  name: 'web3',
  kind: 'image',
  source: 'debian13',
  vcpus: 2,
  memory_mib: 1536,
  disk_mib: 10_240,
  template: '',
  node: '',
  network: '',
  ssh_keys: [],
  tags: [],
  tablet: false,
  start: true,
};

// The commands read user data from a file in the current directory.
const user_data = '#cloud-config\npackages: [git]\n';
const scratch = mkdtempSync(join(tmpdir(), 'skein-ui-'));
process.chdir(scratch);
writeFileSync(user_data_option[1], user_data);
after(() => rmSync(scratch, { recursive: true }));

const actions: readonly Action[] = [
  ...(['start', 'shutdown', 'reboot', 'off'] as const).map((kind) => powerAction(kind, ['web1', 'web2'])),
  moveAction('migrate', ['web1', 'web2'], ''),
  ...(['migrate', 'failover', 'move'] as const).map((kind) => moveAction(kind, ['web1'], 'n2')),
  removeAction([web1]),
  tagAction(['web1'], ['-odd', 'a*'], ['old']),
  cloneAction('web1', 'web3', '', true),
  cloneAction('web1', 'web3', 'before', false),
  createAction(form),
  createAction({ ...form, device: { pool: 'l4', count: 2 } }),
  createAction({
    ...form,
    ssh_keys: [`ssh-ed25519 AAAAC3 ${awkward}`, 'ssh-rsa AAAAB3=='],
    network: 'lan',
    tablet: true,
  }),
  createAction({
    ...form,
    kind: 'iso',
    tablet: true,
    source: 'installer',
    template: 'mirror',
    node: 'n2',
    tags: ['a', 'b'],
  }),
  createAction({
    ...form,
    kind: 'os',
    source: 'debootstrap+default',
    template: 'diskless',
    network: null,
    start: false,
  }),
  createAction({ ...form, template: 'mirror', node: 'n2', secondary: 'n1', description: awkward }),
  createAction({ ...form, user_data, dns: '192.0.2.53,::1', network: 'lan', ip: '192.0.2.7' }),
  createAction({ ...form, machine: { uefi: 'true', boot_order: 'network,disk' } }),
  createAction({ ...form, kind: 'iso', windows: true, machine: { uefi: 'false', secure_boot: 'false' } }),
  renameAction('web1', 'web3'),
  describeAction('web1', awkward),
  reinstallAction('web1', { image: 'debian13', stop: true, start: true }),
  reinstallAction('web1', { os: 'noop', stop: false, start: false }),
  machineAction('web1', { hyperv: 'true', boot_order: 'cdrom,disk' }),
  ...[null, '', user_data].map((user_data) =>
    cloudInitAction(
      'web1',
      { 'cloud-init-dns': '::1' },
      { ssh_keys: 'ssh-rsa AAAA a,b', dns: '', user_data },
    ),
  ),
  hardware.editNicAction('web1', { index: 0, uuid }, { network: 'none', link: 'br1', vlan: '7' }),
  hardware.resizeAction('web1', { vcpus: 4, maxmem: 2048, minmem: 1024 }),
  hardware.hypervisorParameterAction('web1', 'kernel_args', awkward),
  hardware.addDiskAction('web1', 1500),
  hardware.growDiskAction('web1', 0, 20_480),
  hardware.removeDiskAction('web1', { index: 1, uuid, size_mib: 1024 }),
  hardware.addNicAction('web1', ''),
  hardware.addNicAction('web1', 'lan'),
  hardware.removeNicAction('web1', { index: 0, uuid, mac: 'aa:00:00:00:00:01' }),
  hardware.insertIsoAction('web1', 'installer'),
  hardware.ejectAction('web1'),
  snapshots.createSnapshotAction('web1', '', ''),
  snapshots.createSnapshotAction('web1', 'before', awkward),
  snapshots.rollbackAction('web1', 'before', 1),
  snapshots.removeSnapshotAction('web1', 'before'),
  backups.createBackupAction('web1', 'vault', false),
  backups.createBackupAction('web1', 'vault', true),
  backups.verifyBackupAction(backup),
  backups.restoreBackupAction(backup, null),
  backups.restoreBackupAction(backup, 'web3'),
  backups.restoreBackupAction(backup, 'web3', {
    disk_template: 'file',
    no_nics: true,
    default_storage: true,
    trust_settings: true,
  }),
  backups.restoreBackupAction(backup, null, { disk_map: { 0: '1', 1: 'none' } }),
  backups.deleteBackupAction(backup),
  hardware.convertAction('web1', 'mirror', 'n2'),
  replaceReplica('web1', 'n2', 'n3'),
  replaceReplica('web1', 'n2', 'n2'),
  ...[
    createAction(form),
    moveAction('failover', ['web1'], 'n2'),
    removeAction([web1]),
    replaceReplica('web1', 'n2'),
    hardware.addNicAction('web1', 'lan'),
  ].flatMap((action) => overridesOf(action, because('other')).map((each) => withOverride(action, each))),
];

const agent = await startFakeAgent();
after(() => agent.close());
agent.handle(
  'query',
  rowsHandler({ instance: [{ ...web1 }, { ...web1, name: 'web2' }], node: [{ name: 'n2' }] }),
);

agent.handle('backup.list', () => ({ backups: [backup], targets: [{ name: 'vault', error: null }] }));
agent.handle('query2', () => ({ fields: [], data: [[[0, 'web1']]], stale_ms: null }));

for (const action of actions) test(action.title, () => assertEquivalent(agent, action));

test('the command shown for a migration to a node without a replica matches the action', async (t) => {
  const current = await startFakeAgent();
  t.after(() => current.close());
  const cluster = [{ feature_level: 7 }];
  current.handle('query', rowsHandler({ cluster, instance: [{ ...web1 }], node: [{ name: 'n3' }] }));
  await assertEquivalent(current, moveAction('migrate', ['web1'], 'n3', true));
});

test('a shell reads the displayed command back as the same arguments', () => {
  const args = ['', awkward, '~', '#x', 'a\nb', '{a,b}', '!1', '<b>', 'größe'];
  assert.deepEqual(argumentsInShell(args), args);
});
