/**
 * Scenarios for jobs that export and import instances. resume.test.ts interrupts each of them at every step.
 */
import assert from 'node:assert/strict';
import type { OpInput } from '../../config/model.ts';
import { type FakeWorld, node_uuid } from './fake-world.ts';
import { create, runsOn, type Scenario, web, withWeb } from './scenario.ts';

/** Puts a backup of a removed instance on node 3. */
const keepBackup = (world: FakeWorld) =>
  void world.nodes.get(node_uuid(3))!.backups.set('old', {
    version: 1,
    name: 'old',
    time: 1,
    disk_template: 'sharedfile',
    os: 'noop',
    hypervisor: 'fake',
    hvparams: {},
    beparams: { vcpus: 3 },
    osparams: {},
    tags: [],
    nics: [],
    disks: [{ uuid: 'image-1', size: 64, mode: 'rw', name: 'root' }],
  });

const sendAway: OpInput = {
  OP_ID: 'OP_BACKUP_EXPORT',
  instance_name: 'web',
  mode: 'remote',
  x509_key_name: ['key', 'd', 's'],
  destination_x509_ca: 'cert',
  target_node: [['h', 1, 'm', 'd', 's']],
};

export const export_scenarios: readonly Scenario[] = [
  {
    name: 'backup',
    op: { OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', target_node: 'n3' },
    prepare: withWeb({ template: 'file' }),
    check: (w) => {
      assert.deepEqual([...w.nodes.get(node_uuid(3))!.backups.keys()], ['web']);
      assert.deepEqual(runsOn(w), [node_uuid(1)]);
      assert.deepEqual(w.job(1).ops[0]!.result, [true, [true]]);
    },
  },
  {
    name: 'backup without a shutdown',
    op: { OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', target_node: 'n3', shutdown: false },
    prepare: withWeb({ template: 'file' }),
    check: (w) => {
      assert.deepEqual([...w.nodes.get(node_uuid(3))!.backups.keys()], ['web']);
      assert.ok(!w.calls.some(({ verb }) => verb === 'instance.stop'));
    },
  },
  {
    name: 'backup with zeroing',
    op: {
      OP_ID: 'OP_BACKUP_EXPORT',
      instance_name: 'web',
      target_node: 'n3',
      compress: 'gzip',
      zero_free_space: true,
    },
    prepare: (w) => {
      w.apply({
        type: 'cluster-set',
        time: 1,
        changes: { zeroing_image: '/zero', enabled_hypervisors: ['fake', 'kvm'] },
      });
      withWeb({ hypervisor: 'kvm' })(w);
    },
    check: (w) => {
      assert.deepEqual(
        [...new Set(w.calls.map(({ verb }) => verb))],
        [
          'node.check',
          'disk.info',
          'export.discard',
          'instance.stop',
          'helper.run',
          'instance.start',
          'export.send',
          'export.complete',
        ],
      );
      assert.deepEqual(runsOn(w), [node_uuid(1)]);
    },
  },
  {
    name: 'export to another cluster',
    op: sendAway,
    prepare: withWeb(),
    check: (w) => assert.deepEqual([runsOn(w), w.job(1).ops[0]!.result], [[node_uuid(1)], [true, [true]]]),
  },
  {
    name: 'move to another cluster',
    op: { ...sendAway, remove_instance: true },
    prepare: withWeb(),
    check: (w) => {
      assert.deepEqual([web(w), runsOn(w)], [undefined, []]);
      assert.equal(w.calls.filter(({ verb }) => verb === 'instance.start').length, 0);
    },
  },
  {
    name: 'preparation of a move to another cluster',
    op: { OP_ID: 'OP_BACKUP_PREPARE', instance_name: 'web', mode: 'remote' },
    prepare: withWeb(),
    check: (w) => assert.equal((w.job(1).ops[0]!.result as { x509_ca: string }).x509_ca, 'cert'),
  },
  {
    name: 'create from another cluster',
    op: {
      ...create,
      mode: 'remote-import',
      os_type: null,
      compress: 'gzip',
      source_handshake: [0, 'd', 's'],
      source_x509_ca: 'cert',
      source_instance_name: 'old',
    },
    check: (w) => {
      assert.deepEqual([...w.nodes.get(node_uuid(2))!.copied], web(w)?.disks);
      assert.deepEqual(runsOn(w), [node_uuid(2)]);
      assert.deepEqual(
        web(w)?.disks.map((id) => w.state.get('disks', id)!.size),
        [128, 1027],
      );
      const offers = w.job(1).ops[0]!.log.filter(([, , kind]) => kind === 'remote-import');
      assert.deepEqual(
        offers.map(([, , , offer]) => (offer as { disks: unknown[] }).disks.length),
        [2],
      );
    },
  },
  {
    name: 'removal of a backup',
    op: { OP_ID: 'OP_BACKUP_REMOVE', instance_name: 'old' },
    prepare: keepBackup,
    check: (w) => assert.equal(w.nodes.get(node_uuid(3))!.backups.size, 0),
  },
  {
    name: 'create from a backup',
    op: { ...create, mode: 'import', os_type: null, disk_template: 'file', disks: [], src_path: '/x/old/' },
    prepare: keepBackup,
    check: (w) => {
      const disks = w.state.list('disks');
      assert.deepEqual(
        disks.map(({ size, name }) => [size, name]),
        [[64, 'root']],
      );
      assert.deepEqual([...w.nodes.get(node_uuid(2))!.copied], web(w)?.disks);
      assert.deepEqual([web(w)?.os, web(w)?.beparams, runsOn(w)], ['noop', { vcpus: 3 }, [node_uuid(2)]]);
    },
  },
];
