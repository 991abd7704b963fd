import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { instanceAdd } from '../../config/testing/fixtures.ts';
import { networkCommands } from '../opcodes/instance/communication.ts';
import { opcodes } from '../opcodes/registry.ts';
import { backup_scenarios } from '../testing/backup-scenarios.ts';
import { config_scenarios, type Scenario } from '../testing/config-scenarios.ts';
import { drbd_scenarios } from '../testing/drbd-scenarios.ts';
import {
  createFakeWorld,
  type FakeWorld,
  type Hooks,
  leftovers,
  node_uuid,
  type ProposalFate,
} from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';
import { schedule_scenarios } from '../testing/schedule-scenarios.ts';
import { snapshot_scenarios } from '../testing/snapshot-scenarios.ts';
import { takeover_scenarios } from '../testing/takeover-scenarios.ts';
import { type JobEngine, NodeCallError } from '../types.ts';
import type { RunContext } from './op-context.ts';

const web = (world: FakeWorld) => world.state.list('instances').find((instance) => instance.name === 'web');
const runsOn = (world: FakeWorld) =>
  [...world.nodes].filter(([, node]) => node.guests.has('web')).map(([uuid]) => uuid);
const withWeb =
  (options: Parameters<FakeWorld['addInstance']>[1] = {}) =>
  (world: FakeWorld) => {
    world.addInstance('web', options);
  };
const loseNode1 = (world: FakeWorld) => {
  world.addInstance('web');
  world.evidence.set(node_uuid(1), { kind: 'horizon', text: 'silent for T' });
  world.nodes.get(node_uuid(1))!.guests.clear();
  // The disk is on shared storage.
  world.nodes.get(node_uuid(2))!.disks.add('disk-web');
};
const giveUpNode1 = (world: FakeWorld) => {
  world.addInstance('web', { template: 'file' });
  world.evidence.set(node_uuid(1), { kind: 'word', text: 'burnt down' });
  world.nodes.get(node_uuid(1))!.guests.clear();
  const uuid = node_uuid(1);
  world.apply({ type: 'cluster-set', time: 1, changes: { ha: { autorepair: 'reinstall' } } });
  world.apply({ type: 'node-word', time: 1, uuid, vouch: { boot: 1, by: 'ann', text: 'burnt down' } });
  world.apply({ type: 'node-set', time: 1, uuid, changes: { offline: true } });
};
/** On node 3, of an instance that is gone. */
const keepBackup = (world: FakeWorld) =>
  void world.nodes.get(node_uuid(3))!.backups.set('old', {
    ...{ version: 1, name: 'old', time: 1, disk_template: 'sharedfile', os: 'noop', hypervisor: 'fake' },
    ...{ hvparams: {}, beparams: { vcpus: 3 }, osparams: {}, tags: [], nics: [] },
    disks: [{ uuid: 'image-1', size: 64, mode: 'rw', name: 'root' }],
  });
/** With node 3 in it. */
const otherGroup = (world: FakeWorld) => {
  const { serial_no: _serial, ctime: _born, mtime: _changed, ...group } = world.state.list('groups')[0]!;
  world.apply({ type: 'group-add', time: 1, group: { ...group, uuid: 'group-2', name: 'other' } });
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(3), changes: { group: 'group-2' } });
};
/** Beside web; of an instance that is gone. */
const withDetached = (world: FakeWorld, its = { template: 'file', up: true }) => {
  world.addInstance('web', its);
  const uuid = world.addInstance('old', { template: 'file', up: false });
  const {
    serial_no: _serial,
    ctime: _born,
    mtime: _changed,
    ...disk
  } = world.state.get('disks', 'disk-old')!;
  const disks = [{ ...disk, uuid: 'other' }];
  world.apply({
    type: 'disks-set',
    time: 1,
    uuid,
    if_epoch: 1,
    disks,
    detach: [{ uuid: 'disk-old', name: null, mode: 'rw' }],
  });
  world.apply({ type: 'instance-remove', time: 1, uuid, if_epoch: 1 });
};
const create: OpInput = {
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'web',
  mode: 'create',
  disk_template: 'sharedfile',
  os_type: 'noop',
  disks: [{ size: 128 }, { size: '1g' }],
  nics: [{}],
  pnode: 'n2',
};

const sendAway: OpInput = {
  ...{ OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', mode: 'remote' },
  ...{
    x509_key_name: ['key', 'd', 's'],
    destination_x509_ca: 'cert',
    target_node: [['h', 1, 'm', 'd', 's']],
  },
};

/** One representative job of every opcode that does anything. */
const scenarios: readonly Scenario[] = [
  ...backup_scenarios,
  ...schedule_scenarios,
  ...drbd_scenarios,
  ...takeover_scenarios,
  ...snapshot_scenarios,
  {
    name: 'create',
    op: create,
    check: (w) => {
      assert.equal(web(w)?.admin_state, 'up');
      assert.deepEqual(runsOn(w), [node_uuid(2)]);
      assert.equal(w.nodes.get(node_uuid(2))!.disks.size, 2);
    },
  },
  {
    name: 'import',
    op: {
      OP_ID: 'OP_CLUSTER_IMPORT',
      objects: [
        {
          type: 'instance-add',
          instance: {
            ...{ uuid: 'theirs', name: 'web', primary_node: node_uuid(2), os: '', hypervisor: 'fake' },
            ...{ hvparams: {}, beparams: {}, osparams: {}, admin_state: 'down', admin_state_source: 'admin' },
            ...{ disk_template: 'diskless', disks: [], nics: [], tags: [] },
          },
          disks: [],
          kept: { theirs: { serial_no: 9, ctime: 5, mtime: 6 } },
        },
      ],
    },
    check: (w) => assert.deepEqual([web(w)?.uuid, web(w)?.serial_no, web(w)?.ctime], ['theirs', 9, 5]),
  },
  {
    name: 'startup',
    op: { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' },
    prepare: withWeb({ up: false }),
    check: (w) => assert.deepEqual(runsOn(w), [node_uuid(1)]),
  },
  {
    name: 'startup after the node rebooted',
    op: { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'inst-web' },
    prepare: (w) => {
      w.addInstance('web', { up: false });
      w.apply({ type: 'node-boot', time: 1, uuid: node_uuid(1), boot: 2 });
    },
    check: (w) => assert.deepEqual(web(w)?.owner, { node: node_uuid(1), boot: 2, epoch: 2 }),
  },
  {
    name: 'shutdown',
    op: { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' },
    prepare: withWeb(),
    check: (w) => assert.deepEqual([web(w)?.admin_state, runsOn(w)], ['down', []]),
  },
  {
    name: 'hard reboot',
    op: { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web', reboot_type: 'hard' },
    prepare: withWeb(),
    check: (w) =>
      assert.deepEqual(
        [...new Set(w.calls.map(({ verb }) => verb))],
        ['node.check', 'disk.info', 'instance.stop', 'instance.start'],
      ),
  },
  {
    name: 'reboot of one that is down',
    op: { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web', reboot_type: 'hard' },
    prepare: withWeb({ up: false }),
    check: (w) => assert.deepEqual([web(w)?.admin_state, runsOn(w)], ['up', [node_uuid(1)]]),
  },
  {
    name: 'soft reboot of one that has ended',
    op: { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web', reboot_type: 'soft' },
    prepare: (w) => {
      w.addInstance('web');
      w.nodes.get(node_uuid(1))?.guests.clear();
    },
    check: (w) => assert.deepEqual(runsOn(w), [node_uuid(1)]),
  },
  {
    name: 'soft reboot',
    op: { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web', reboot_type: 'soft' },
    prepare: withWeb(),
    check: (w) => assert.equal(w.calls.at(-1)?.verb, 'instance.reset'),
  },
  {
    name: 'full reboot',
    op: { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web', reboot_type: 'full' },
    prepare: withWeb(),
    check: (w) => assert.deepEqual(runsOn(w), [node_uuid(1)]),
  },
  {
    name: 'rename',
    op: { OP_ID: 'OP_INSTANCE_RENAME', instance_name: 'other', new_name: 'web' },
    prepare: (w) => void w.addInstance('other', { template: 'file', up: false }),
    check: (w) => assert.deepEqual([web(w)?.uuid, w.job(1).ops[0]!.result], ['inst-other', 'web']),
  },
  {
    name: 'eject',
    op: { OP_ID: 'OP_INSTANCE_EJECT', instance_name: 'web' },
    prepare(w) {
      w.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['fake', 'kvm'] } });
      const uuid = w.addInstance('web', { template: 'file', up: true, hypervisor: 'kvm' });
      w.apply({
        type: 'instance-set',
        time: 1,
        uuid,
        if_epoch: null,
        changes: { osparams: { 'os-iso': 'setup' } },
      });
    },
    check: (w) => assert.deepEqual(web(w)?.osparams, {}),
  },
  {
    name: 'reinstall',
    op: { OP_ID: 'OP_INSTANCE_REINSTALL', instance_name: 'web', os_type: 'plain' },
    prepare: withWeb({ up: false }),
    check: (w) => assert.deepEqual([web(w)?.os, w.calls.at(-1)?.verb], ['plain', 'os.create']),
  },
  {
    name: 'reinstall from an image',
    op: {
      OP_ID: 'OP_INSTANCE_REINSTALL',
      instance_name: 'web',
      os_type: 'plain',
      osparams: { 'os-image': '/raw' },
    },
    prepare: withWeb({ up: false }),
    check: (w) =>
      assert.deepEqual([...new Set(w.calls.map(({ verb }) => verb))].slice(-2), ['os.image', 'os.create']),
  },
  {
    name: 'query data',
    op: { OP_ID: 'OP_INSTANCE_QUERY_DATA' },
    prepare: withWeb(),
    check: (w) => assert.deepEqual(Object.keys(w.job(1).ops[0]!.result as object), ['web']),
  },
  {
    name: 'console',
    op: { OP_ID: 'OP_INSTANCE_CONSOLE', instance_name: 'web' },
    prepare: withWeb(),
    check: (w) => assert.equal((w.job(1).ops[0]!.result as { kind: string }).kind, 'msg'),
  },
  {
    name: 'activate disks',
    op: { OP_ID: 'OP_INSTANCE_ACTIVATE_DISKS', instance_name: 'web' },
    prepare: withWeb({ up: false }),
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, [['n1', 'disk/0', '/srv/web/disk-web']]),
  },
  {
    name: 'deactivate disks',
    op: { OP_ID: 'OP_INSTANCE_DEACTIVATE_DISKS', instance_name: 'web' },
    prepare: withWeb({ up: false }),
    check: (w) => assert.equal(w.job(1).ops[0]!.result, null),
  },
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
      ...{ ...create, mode: 'remote-import', os_type: null, compress: 'gzip' },
      ...{ source_handshake: [0, 'd', 's'], source_x509_ca: 'cert', source_instance_name: 'old' },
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
  {
    name: 'recreate disks',
    op: { OP_ID: 'OP_INSTANCE_RECREATE_DISKS', instance_name: 'web' },
    prepare: (w) => {
      w.addInstance('web', { template: 'file', up: false });
      w.nodes.get(node_uuid(1))!.disks.clear();
    },
    mends: true,
    check: (w) => assert.deepEqual([...w.nodes.get(node_uuid(1))!.disks], ['disk-web']),
  },
  {
    name: 'recreate disks on another node',
    op: { OP_ID: 'OP_INSTANCE_RECREATE_DISKS', instance_name: 'web', nodes: ['n2'] },
    prepare: (w) => {
      giveUpNode1(w);
      const changes = { admin_state: 'down' } as const;
      w.apply({ type: 'instance-set', time: 1, uuid: 'inst-web', if_epoch: null, changes });
    },
    check: (w) => {
      const { owner, disks } = web(w)!;
      assert.deepEqual([owner.node, owner.epoch, runsOn(w)], [node_uuid(2), 2, []]);
      assert.deepEqual([...w.nodes.get(node_uuid(2))!.disks], disks);
    },
  },
  {
    name: 'two instances at once',
    op: {
      OP_ID: 'OP_INSTANCE_MULTI_ALLOC',
      instances: [
        { ...create, pnode: null },
        { ...create, instance_name: 'db', pnode: null, start: false },
      ],
    },
    check: (w) => {
      assert.deepEqual(
        w.state
          .list('instances')
          .map(({ name, admin_state }) => [name, admin_state])
          .sort(),
        [
          ['db', 'down'],
          ['web', 'up'],
        ],
      );
      const made = w.state.list('jobs').filter(({ ops }) => ops[0]!.input.OP_ID === 'OP_INSTANCE_CREATE');
      const jobs = made.map(({ id }) => [true, id]);
      assert.deepEqual(w.job(1).ops[0]!.result, { jobs, allocatable: ['web', 'db'], failed: [] });
    },
  },
  {
    name: 'change of group',
    op: { OP_ID: 'OP_INSTANCE_CHANGE_GROUP', instance_name: 'web' },
    prepare: (w) => {
      w.addInstance('web');
      otherGroup(w);
    },
    check: (w) => assert.deepEqual(runsOn(w), [node_uuid(3)]),
  },
  {
    name: 'evacuation of a group',
    op: { OP_ID: 'OP_GROUP_EVACUATE', group_name: 'default' },
    prepare: (w) => {
      w.addInstance('web');
      otherGroup(w);
    },
    check: (w) =>
      assert.deepEqual([runsOn(w), w.job(1).ops[0]!.result], [[node_uuid(3)], { jobs: [[true, 2]] }]),
  },
  {
    name: 'repair of disk sizes',
    op: { OP_ID: 'OP_CLUSTER_REPAIR_DISK_SIZES' },
    prepare: (w) => {
      w.addInstance('web');
      w.addInstance('both', { template: 'mirror' });
      w.addInstance('small', { node: node_uuid(3) });
      w.nodes.get(node_uuid(1))!.files_mib = 199.5;
      w.nodes.get(node_uuid(3))!.files_mib = 100;
    },
    check: (w) => {
      assert.deepEqual(w.job(1).ops[0]!.result, [['web', 0, 'size', 200]]);
      assert.deepEqual(
        w.state.list('disks').map(({ size }) => size),
        [128, 128, 200],
      );
    },
  },
  {
    name: 'search of tags',
    op: { OP_ID: 'OP_TAGS_SEARCH', pattern: '^a' },
    prepare: (w) =>
      w.apply({ type: 'tags', time: 1, kind: 'node', uuid: node_uuid(2), add: ['ab', 'ba'], remove: [] }),
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, [['/nodes/n2', 'ab']]),
  },
  {
    name: 'move with its disks',
    op: { OP_ID: 'OP_INSTANCE_MOVE', instance_name: 'web', target_node: 'n3' },
    prepare: withWeb({ template: 'file' }),
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(3)]);
      assert.deepEqual(
        [...w.nodes].map(([, { disks, copied }]) => [disks.size, copied.size]),
        [
          [0, 0],
          [0, 0],
          [1, 1],
        ],
      );
      assert.deepEqual([web(w)?.owner.epoch, web(w)?.migration], [2, undefined]);
    },
  },
  {
    name: 'remove',
    op: { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' },
    prepare: withWeb(),
    check: (w) => assert.deepEqual([web(w), runsOn(w)], [undefined, []]),
  },
  {
    name: 'failover',
    op: { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web', target_node: 'n3' },
    prepare: withWeb(),
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(3)]);
      assert.equal(web(w)?.owner_log.at(-1)?.evidence.kind, 'stopped');
      assert.equal(web(w)?.owner.epoch, 2);
    },
  },
  {
    name: 'create by a helper',
    op: { ...create, hypervisor: 'kvm', os_type: 'untrusted', instance_communication: true },
    prepare: (w) => {
      const changes = {
        install_image: '/helper',
        enabled_hypervisors: ['fake', 'kvm'],
        instance_communication_network: 'talk',
      };
      const made = { state: w.state, wall: () => 1, draw: { uuid: () => 'network-1' } };
      for (const command of networkCommands(made as unknown as RunContext, 'talk')) w.apply(command);
      w.apply({ type: 'cluster-set', time: 1, changes });
    },
    check: (w) => {
      assert.deepEqual([...new Set(w.calls.map(({ verb }) => verb))].slice(-2), [
        'helper.run',
        'instance.start',
      ]);
      assert.deepEqual(runsOn(w), [node_uuid(2)]);
    },
  },
  {
    name: 'create with mirrored disks',
    op: { ...create, disk_template: 'mirror', snode: 'n3', wait_for_sync: false },
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(2)]);
      for (const number of [2, 3]) assert.equal(w.nodes.get(node_uuid(number))!.disks.size, 2);
      assert.deepEqual(w.state.list('disks')[0]!.mirror?.nodes, [node_uuid(2), node_uuid(3)]);
    },
  },
  {
    name: 'failover with mirrored disks',
    op: { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(2)]);
      assert.deepEqual(w.state.get('disks', 'disk-web')!.mirror?.in_sync, [node_uuid(2)]);
    },
  },
  {
    name: 'grow a mirrored disk',
    op: { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'web', disk: 0, amount: 512, wait_for_sync: false },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => {
      const { size, mirror } = w.state.get('disks', 'disk-web')!;
      assert.equal(size, 128 + 512);
      assert.deepEqual([mirror?.in_sync, mirror?.since], [[node_uuid(1)], mirror?.epoch]);
    },
  },
  {
    name: 'verify-disks',
    op: { OP_ID: 'OP_INSTANCE_VERIFY_DISKS', instance_name: 'web' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => assert.equal(w.state.get('disks', 'disk-web')!.mirror?.in_sync.length, 2),
  },
  {
    name: 'replace-disks',
    op: {
      OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
      instance_name: 'web',
      mode: 'replace_new_secondary',
      remote_node: 'n3',
    },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => {
      assert.deepEqual(w.state.get('disks', 'disk-web')!.mirror?.nodes, [node_uuid(1), node_uuid(3)]);
      assert.deepEqual(
        [...w.nodes].map(([, node]) => node.disks.size),
        [1, 0, 1],
      );
    },
  },
  {
    name: 'replace-disks where they are',
    op: { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name: 'web', mode: 'replace_on_secondary' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => {
      const { mirror } = w.state.get('disks', 'disk-web')!;
      assert.deepEqual([mirror?.nodes, mirror?.in_sync], [[node_uuid(1), node_uuid(2)], [node_uuid(1)]]);
      assert.deepEqual(
        [...w.nodes].map(([, node]) => node.disks.size),
        [1, 1, 0],
      );
    },
  },
  {
    name: 'convert while the guest runs',
    op: { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', disk_template: 'sharedfile' },
    prepare: withWeb({ template: 'file' }),
    check: (w) => {
      const { disks, copied, plugged } = w.nodes.get(node_uuid(1))!;
      assert.deepEqual(
        [web(w)?.disk_template, web(w)?.owner.epoch, runsOn(w)],
        ['sharedfile', 1, [node_uuid(1)]],
      );
      for (const set of [disks, copied, plugged]) assert.deepEqual([...set], web(w)?.disks);
    },
  },
  {
    name: 'wait for a second copy',
    op: { OP_ID: 'OP_INSTANCE_AWAIT_SYNC', instance_name: 'web' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => assert.equal(w.state.get('disks', 'disk-web')!.mirror?.in_sync.length, 2),
  },
  {
    name: 'remove with mirrored disks',
    op: { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => assert.deepEqual([web(w), runsOn(w)], [undefined, []]),
  },
  {
    name: 'migrate',
    op: { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'web', target_node: 'n3' },
    prepare: withWeb(),
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(3)]);
      assert.equal(web(w)?.owner_log.at(-1)?.evidence.kind, 'migrated');
      assert.deepEqual([web(w)?.owner.epoch, web(w)?.migration], [2, undefined]);
    },
  },
  {
    name: 'migrate with mirrored disks',
    op: { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'web' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(2)]);
      assert.deepEqual([web(w)?.owner.epoch, web(w)?.migration], [2, undefined]);
      const { mirror } = w.state.get('disks', 'disk-web')!;
      assert.deepEqual([mirror?.epoch, mirror?.in_sync], [2, [node_uuid(1), node_uuid(2)]]);
    },
  },
  {
    name: 'migrate by post-copy',
    op: { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'web', target_node: 'n3' },
    prepare: (w) => {
      w.addInstance('web');
      const changes = { hvparams: { migration_caps: 'postcopy-ram' } };
      w.apply({ type: 'instance-set', time: 1, uuid: web(w)!.uuid, if_epoch: null, changes });
    },
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(3)]);
      assert.deepEqual([web(w)?.owner.epoch, web(w)?.memory_from], [2, undefined]);
    },
  },
  {
    name: 'migrate with its disks',
    op: { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'web', target_node: 'n3' },
    prepare: withWeb({ template: 'file' }),
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(3)]);
      const holding = [...w.nodes].filter(([, { disks }]) => disks.size > 0);
      assert.deepEqual(
        holding.map(([uuid]) => uuid),
        [node_uuid(3)],
      );
    },
  },
  {
    name: 'failover of a lost node',
    op: { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web', skein_repair: true },
    prepare: loseNode1,
    check: (w) => {
      assert.equal(runsOn(w).length, 1);
      assert.notEqual(runsOn(w)[0], node_uuid(1));
      assert.equal(web(w)?.owner_log.at(-1)?.evidence.kind, 'horizon');
      assert.equal(web(w)?.owner.epoch, 2);
    },
  },
  {
    name: 'shutdown on a lost node',
    op: { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' },
    prepare: loseNode1,
    check: (w) => {
      const { node, epoch } = web(w)!.owner;
      assert.deepEqual([web(w)?.admin_state, node, epoch], ['down', node_uuid(1), 2]);
      assert.deepEqual(runsOn(w), [], 'the node ends the guest of the old epoch when it is back');
    },
  },
  {
    name: 'shutdown on a node that an operator says is off',
    op: { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' },
    prepare: (w) => {
      loseNode1(w);
      w.evidence.set(node_uuid(1), { kind: 'word', text: 'off' });
    },
    check: (w) => assert.equal(web(w)?.owner_log.at(-1)?.evidence.kind, 'word'),
  },
  {
    name: 'modify',
    op: { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', beparams: { memory: '256m', vcpus: 2 } },
    prepare: withWeb(),
    check: (w) => assert.deepEqual(web(w)?.beparams, { maxmem: 256, minmem: 256, vcpus: 2 }),
  },
  {
    name: 'a running guest gets a detached disk, and its own is detached',
    op: {
      OP_ID: 'OP_INSTANCE_SET_PARAMS',
      instance_name: 'web',
      disks: [
        ['attach', -1, { uuid: 'disk-old' }],
        ['detach', 0, {}],
      ],
    },
    prepare: withDetached,
    check: (w) => {
      const { plugged, disks } = w.nodes.get(node_uuid(1))!;
      assert.deepEqual([web(w)?.disks, [...plugged], disks.size], [['disk-old'], ['disk-old'], 2]);
    },
  },
  {
    name: 'a mirrored instance gets a detached disk, and its own is detached',
    op: {
      OP_ID: 'OP_INSTANCE_SET_PARAMS',
      instance_name: 'web',
      disks: [
        ['attach', -1, { uuid: 'disk-old' }],
        ['detach', 0, {}],
      ],
    },
    prepare: (w) => withDetached(w, { template: 'mirror', up: false }),
    check: (w) => {
      const [own] = web(w)!.disks;
      const loose = w.state.list('disks').find(({ detached }) => detached)!.uuid;
      const files = [1, 2].map((n) => [...w.nodes.get(node_uuid(n))!.disks]);
      assert.deepEqual(files, [[own, loose], [own]]);
      assert.deepEqual(w.state.get('disks', own!)?.mirror?.in_sync, [node_uuid(1)]);
    },
  },
  {
    name: 'a forthcoming instance is made',
    op: { ...create, commit: true, disks: [], nics: [], disk_template: 'diskless' },
    prepare: (w) => {
      const { instance } = instanceAdd('web', 'diskless');
      const own = {
        primary_node: node_uuid(2),
        hypervisor: 'fake',
        admin_state: 'down',
        forthcoming: true,
      } as const;
      w.apply({ type: 'instance-add', time: 1, boot: 1, disks: [], instance: { ...instance, ...own } });
    },
    check: (w) => assert.deepEqual([web(w)?.forthcoming, runsOn(w)], [undefined, [node_uuid(2)]]),
  },
  {
    name: 'a forthcoming instance is moved',
    op: { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web', target_node: 'n3' },
    prepare: (w) => {
      const { instance } = instanceAdd('web', 'diskless');
      const own = {
        primary_node: node_uuid(2),
        hypervisor: 'fake',
        admin_state: 'down',
        forthcoming: true,
      } as const;
      w.apply({ type: 'instance-add', time: 1, boot: 1, disks: [], instance: { ...instance, ...own } });
    },
    check: (w) => assert.deepEqual([web(w)?.forthcoming, web(w)?.owner.node], [true, node_uuid(3)]),
  },
  {
    name: 'a detached disk is removed',
    op: { OP_ID: 'OP_DISK_REMOVE', disk: 'disk-old' },
    prepare: withDetached,
    check: (w) => assert.deepEqual([...w.nodes.get(node_uuid(1))!.disks], ['disk-web']),
  },
  {
    name: 'a running guest gets a disk and a NIC, and loses the disk that it had',
    op: {
      OP_ID: 'OP_INSTANCE_SET_PARAMS',
      instance_name: 'web',
      disks: [
        ['add', -1, { size: 256 }],
        ['remove', 0, {}],
      ],
      nics: [['add', -1, {}]],
    },
    prepare: withWeb({ template: 'file' }),
    check: (w) => {
      const { disks, nics } = web(w)!;
      const node = w.nodes.get(node_uuid(1))!;
      assert.deepEqual([...node.plugged], [...disks, ...nics.map(({ uuid }) => uuid)]);
      assert.deepEqual([[...node.disks], disks.includes('disk-web')], [disks, false]);
    },
  },
  ...(
    [
      ['file', [1, 0, 0]],
      ['mirror', [1, 1, 0]],
    ] as const
  ).map(
    ([template, disks]): Scenario => ({
      name: `another ${template} disk in the place of the one that it had, and a NIC`,
      op: {
        OP_ID: 'OP_INSTANCE_SET_PARAMS',
        instance_name: 'web',
        disks: [
          ['add', -1, { size: 256, name: 'data' }],
          ['remove', 0, {}],
        ],
        nics: [['add', -1, {}]],
      },
      prepare: withWeb({ template, up: false }),
      check: (w) => {
        const [disk, ...others] = w.state.list('disks');
        assert.deepEqual([disk?.name, disk?.iv_name, others], ['data', 'disk/0', []]);
        assert.deepEqual([web(w)?.disks, web(w)?.nics.length], [[disk!.uuid], 1]);
        assert.deepEqual(
          [...w.nodes].map(([, node]) => node.disks.size),
          disks,
        );
      },
    }),
  ),
  ...(
    [
      ['file', 'mirror', [1, 1, 0]],
      ['file', 'sharedfile', [1, 0, 0]],
      ['sharedfile', 'mirror', [1, 1, 0]],
      ['sharedfile', 'file', [1, 0, 0]],
      ['mirror', 'file', [1, 0, 0]],
      ['mirror', 'sharedfile', [1, 0, 0]],
    ] as const
  ).map(
    ([from, to, disks]): Scenario => ({
      name: `conversion from ${from} to ${to}`,
      op: {
        OP_ID: 'OP_INSTANCE_SET_PARAMS',
        instance_name: 'web',
        disk_template: to,
        ...(to === 'mirror' ? { remote_node: 'n2' } : {}),
      },
      prepare: withWeb({ template: from, up: false }),
      check: (w) => {
        const [disk, ...others] = w.state.list('disks');
        assert.deepEqual([web(w)?.disk_template, disk?.dev_type, others], [to, to, []]);
        assert.deepEqual([web(w)?.disks, web(w)?.owner.epoch], [[disk!.uuid], 1]);
        assert.deepEqual(disk?.mirror?.in_sync, to === 'mirror' ? [node_uuid(1)] : undefined);
        assert.deepEqual(
          [...w.nodes].map(([, node]) => node.disks.size),
          disks,
        );
      },
    }),
  ),
  {
    name: 'reinstall of an instance whose node is given up',
    op: { OP_ID: 'OP_INSTANCE_REMAKE', instance_name: 'web', skein_repair: true },
    prepare: giveUpNode1,
    check: (w) => {
      const { owner, owner_log, disks } = web(w)!;
      assert.notEqual(owner.node, node_uuid(1));
      assert.deepEqual([runsOn(w), owner.epoch], [[owner.node], 2]);
      assert.equal(owner_log.at(-1)?.evidence.kind, 'word');
      assert.deepEqual([...w.nodes.get(owner.node)!.disks], disks);
      // Somebody may still get at it there.
      assert.deepEqual([...w.nodes.get(node_uuid(1))!.disks], ['disk-web']);
    },
  },
  {
    name: 'reinstall from its image of an instance whose node is given up',
    op: { OP_ID: 'OP_INSTANCE_REMAKE', instance_name: 'web', skein_repair: true },
    prepare: (w) => {
      giveUpNode1(w);
      const changes = { os: '', osparams: { 'os-image': '/raw' } };
      w.apply({ type: 'instance-set', time: 1, uuid: web(w)!.uuid, if_epoch: null, changes });
    },
    check: (w) => {
      const last = w.calls.findLast(({ verb }) => verb.startsWith('os.'));
      assert.deepEqual([last?.verb, last?.node], ['os.image', web(w)!.owner.node]);
      assert.ok(JSON.stringify(last?.args).includes(web(w)!.disks[0]!));
    },
  },
  {
    name: 'group modify',
    op: {
      OP_ID: 'OP_GROUP_SET_PARAMS',
      group_name: 'default',
      alloc_policy: 'last_resort',
      ipolicy: { 'vcpu-ratio': 2 },
    },
    check: (w) => {
      const [group] = w.state.list('groups');
      assert.deepEqual([group?.alloc_policy, group?.ipolicy], ['last_resort', { 'vcpu-ratio': 2 }]);
    },
  },
  {
    name: 'cluster modify',
    op: {
      OP_ID: 'OP_CLUSTER_SET_PARAMS',
      max_running_jobs: 7,
      beparams: { vcpus: 3 },
      ha: { autorepair: 'off' },
      balancing: { moves_per_hour: 2 },
    },
    check: (w) =>
      assert.deepEqual(
        [
          w.state.list('cluster')[0]!.max_running_jobs,
          w.state.list('cluster')[0]!.ha.autorepair,
          w.state.list('cluster')[0]!.balancing?.moves_per_hour,
        ],
        [7, 'off', 2],
      ),
  },
  {
    name: 'cluster modify, to shorter leases',
    op: { OP_ID: 'OP_CLUSTER_SET_PARAMS', ha: { lease_ms: 5_000, guard_slack_ms: 1_000 } },
    check: (w) => {
      const { lease_ms, guard_slack_ms, margin_ms } = w.state.list('cluster')[0]!.ha;
      assert.deepEqual([lease_ms, guard_slack_ms, margin_ms], [5_000, 1_000, 3_000]);
    },
  },
  {
    name: 'cluster verify',
    op: { OP_ID: 'OP_CLUSTER_VERIFY' },
    prepare: withWeb(),
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, [true, []]),
  },
  {
    name: 'cluster upgrade, back',
    op: { OP_ID: 'OP_CLUSTER_UPGRADE', level: 1 },
    check: (w) => {
      assert.equal(w.state.list('cluster')[0]!.feature_level, 1);
      assert.deepEqual(
        [...w.nodes.values()].map(({ flushed }) => flushed),
        [1, 1, 1],
        'no older version finds a newer log',
      );
    },
  },
  {
    name: 'cluster destroy',
    op: { OP_ID: 'OP_CLUSTER_DESTROY' },
    nodes: 1,
    check: () => undefined,
    ends_cluster: true,
  },
  {
    name: 'node modify',
    op: { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n3', drained: true },
    check: (w) => assert.equal(w.state.get('nodes', node_uuid(3))!.drained, true),
  },
  {
    name: 'node remove',
    op: { OP_ID: 'OP_NODE_REMOVE', node_name: 'n3' },
    check: (w) => assert.deepEqual([w.state.get('nodes', node_uuid(3)), w.removed_members], [undefined, [3]]),
  },
  {
    name: 'tags set',
    op: { OP_ID: 'OP_TAGS_SET', kind: 'node', name: 'n1', tags: ['a', 'b'] },
    check: (w) => assert.deepEqual(w.state.get('nodes', node_uuid(1))!.tags, ['a', 'b']),
  },
  {
    name: 'tags del',
    op: { OP_ID: 'OP_TAGS_DEL', kind: 'cluster', tags: ['x'] },
    prepare: (w) =>
      w.apply({ type: 'tags', time: 1, kind: 'cluster', uuid: '', add: ['x', 'y'], remove: [] }),
    check: (w) => assert.deepEqual(w.state.list('cluster')[0]!.tags, ['y']),
  },
  {
    name: 'tags get',
    op: { OP_ID: 'OP_TAGS_GET', kind: 'cluster' },
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, []),
  },
  {
    name: 'maintenance of a node',
    op: { OP_ID: 'OP_MAINTENANCE_RUN', nodes: ['n1'] },
    prepare: (w) => {
      w.addInstance('web', { template: 'sharedfile' });
      w.addInstance('db', { template: 'file' });
    },
    check: (w) => {
      const { boot, drained } = w.state.get('nodes', node_uuid(1))!;
      assert.deepEqual([boot, drained], [2, false]);
      assert.deepEqual(
        [...w.nodes].map(([, node]) => [...node.guests.keys()].sort()),
        [['db', 'web'], [], []],
      );
    },
  },
  {
    name: 'test of a watchdog',
    op: { OP_ID: 'OP_NODE_FENCE_TEST', node_name: 'n2' },
    prepare: (w) => {
      const watchdog = { identity: 'iTCO_wdt', timeout_ms: 5_000, time_only: '', test: null };
      w.apply({ type: 'node-watchdog', time: 1, uuid: node_uuid(2), boot: 1, watchdog });
    },
    check: (w) => {
      const { boot, watchdog } = w.state.get('nodes', node_uuid(2))!;
      assert.deepEqual([boot, watchdog?.test?.boot], [2, 1]);
    },
  },
  {
    name: 'balancing with two moves',
    op: { OP_ID: 'OP_BALANCE_RUN', allow_restart: true },
    prepare: (w) => {
      w.addInstance('web', { template: 'sharedfile' });
      w.addInstance('db', { template: 'sharedfile', hypervisor: 'lxc' });
    },
    check: (w) =>
      assert.deepEqual(
        [...w.nodes].map(([, node]) => [...node.guests.keys()].sort()),
        [[], ['db', 'web'], []],
      ),
  },
  {
    name: 'evacuation of a node with three moves',
    op: { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'all', allow_restart: true },
    prepare: (w) => {
      w.addInstance('web', { template: 'sharedfile' });
      w.addInstance('db', { template: 'sharedfile', hypervisor: 'lxc' });
      w.addInstance('idle', { template: 'diskless', up: false });
      w.addInstance('other', { template: 'file', node: node_uuid(2) });
    },
    check: (w) => {
      const owners = w.state.list('instances').map(({ name, owner }) => [name, owner.node] as const);
      assert.ok(
        owners.every(([, node]) => node !== node_uuid(1)),
        JSON.stringify(owners),
      );
      const running = [...w.nodes].flatMap(([, node]) => [...node.guests.keys()]).sort();
      assert.deepEqual(running, ['db', 'other', 'web']);
    },
  },
  {
    name: 'draining a node with two guests',
    op: { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'primary-only', skein_drain: true },
    prepare: (w) => {
      w.addInstance('web');
      w.addInstance('idle', { up: false });
    },
    check: (w) => {
      assert.equal(w.state.get('nodes', node_uuid(1))!.drained, true);
      for (const { owner, home } of w.state.list('instances')) {
        assert.notEqual(owner.node, node_uuid(1));
        assert.equal(home, node_uuid(1));
      }
    },
  },
  {
    name: 'a host that goes down',
    op: { OP_ID: 'OP_NODE_GO_DOWN', node_name: 'n1', shutdown_timeout: 1 },
    prepare: (w) => {
      w.addInstance('web');
      w.addInstance('local', { template: 'file' });
      w.addInstance('idle', { up: false });
    },
    check: (w) => {
      const { drained, returns } = w.state.get('nodes', node_uuid(1))!;
      assert.deepEqual([drained, returns], [true, 'undrained']);
      const home = node_uuid(1);
      for (const one of w.state.list('instances')) {
        const away = one.owner.node !== home;
        assert.equal(away, one.name === 'web', one.name);
        assert.equal(one.home, one.name === 'idle' ? undefined : home, one.name);
        assert.equal(one.admin_state, one.name === 'idle' ? 'down' : 'up');
      }
      assert.deepEqual([...w.nodes.get(home)!.guests.keys()], []);
    },
  },
  {
    name: 'undraining a node that two left',
    op: { OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n1' },
    prepare: (w) => {
      w.apply({ type: 'node-set', time: 1, uuid: node_uuid(1), changes: { drained: true } });
      for (const [name, up] of [
        ['web', true],
        ['idle', false],
      ] as const) {
        w.addInstance(name, { node: node_uuid(2), up });
        const { uuid } = w.state.list('instances').find((one) => one.name === name)!;
        w.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes: { home: node_uuid(1) } });
      }
      w.addInstance('other', { node: node_uuid(2) });
    },
    check: (w) => {
      assert.equal(w.state.get('nodes', node_uuid(1))!.drained, false);
      assert.deepEqual(
        w.state
          .list('instances')
          .map(({ name, owner, home }) => [name, owner.node === node_uuid(1), home])
          .sort(),
        [
          ['idle', true, undefined],
          ['other', false, undefined],
          ['web', true, undefined],
        ],
      );
    },
  },
  {
    name: 'migration of a node with two guests',
    op: { OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1', target_node: 'n3' },
    prepare: (w) => {
      w.addInstance('web');
      w.addInstance('db');
      w.addInstance('idle', { up: false });
    },
    check: (w) => {
      const migrations = w.state
        .list('jobs')
        .filter(({ ops }) => ops[0]!.input.OP_ID === 'OP_INSTANCE_MIGRATE');
      assert.deepEqual(w.job(1).ops[0]!.result, { jobs: migrations.map(({ id }) => [true, id]) });
      assert.deepEqual(
        [...w.nodes].map(([, node]) => [...node.guests.keys()].sort()),
        [[], [], ['db', 'web']],
      );
    },
  },
  {
    name: 'switching two nodes off',
    op: { OP_ID: 'OP_OOB_COMMAND', command: 'power-off', node_names: ['n2', 'n3'], ignore_status: true },
    prepare: (w) => w.apply({ type: 'cluster-set', time: 1, changes: { ndparams: { oob_program: '/oob' } } }),
    check: (w) =>
      assert.deepEqual(
        w.state.list('nodes').map(({ powered }) => powered),
        [undefined, false, false],
      ),
  },
  {
    name: 'delay',
    op: { OP_ID: 'OP_TEST_DELAY', duration: 0.1, on_nodes: ['n1', 'n2'], repeat: 2 },
    check: (w) => assert.equal(new Set(w.calls.map((call) => JSON.stringify(call.key))).size, 4),
  },
  {
    name: 'powercycle',
    op: { OP_ID: 'OP_NODE_POWERCYCLE', node_name: 'n2' },
    check: (w) => assert.deepEqual(new Set(w.calls.map(({ verb }) => verb)), new Set(['node.reboot'])),
  },
  {
    name: 'storage units',
    op: { OP_ID: 'OP_NODE_QUERY_STORAGE', output_fields: ['node', 'used'], nodes: ['n2'] },
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, [['n2', 10]]),
  },
  {
    name: 'volumes',
    op: { OP_ID: 'OP_NODE_QUERYVOLS', output_fields: ['name'] },
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, []),
  },
  {
    name: 'test-jobqueue',
    op: { OP_ID: 'OP_TEST_JQUEUE', log_messages: ['one', 'two', 'one'] },
    check: (w) =>
      assert.deepEqual(
        w.job(1).ops[0]!.log.map(([, , , text]) => text),
        ['one', 'two', 'one'],
      ),
  },
  {
    name: 'test-allocator',
    op: { OP_ID: 'OP_TEST_ALLOCATOR', direction: 'in', mode: 'allocate', name: 'new' },
    check: (w) => assert.match(String(w.job(1).ops[0]!.result), /"type":"allocate","name":"new"/),
  },
  {
    name: 'test-osparams',
    op: { OP_ID: 'OP_TEST_OS_PARAMS', osparams_secret: { pin: 'sealed1:abc' } },
    check: (w) => assert.match(JSON.stringify(w.state.list('jobs')[0]?.ops[0]?.log), /OS parameters: pin/),
  },
  ...config_scenarios,
];

function setUp(scenario: Scenario): FakeWorld {
  const world = createFakeWorld(scenario.nodes ?? 3);
  scenario.prepare?.(world);
  return world;
}

/** With what it has left to others. */
const allEnded = (world: FakeWorld): boolean =>
  world.state.list('jobs').every(({ end_timestamp }) => end_timestamp !== null);

function assertOutcome(world: FakeWorld, scenario: Scenario, id: number, context: string): void {
  if (scenario.ends_cluster) {
    assert.equal(world.state.count('cluster'), 0, context);
    return;
  }
  const job = world.job(id);
  assert.equal(job.status, 'success', `${context}: ${JSON.stringify(job.ops[0]!.result)}`);
  scenario.check(world);
  assert.deepEqual(leftovers(world), [], context);
}

/** Runs once without a fault and counts the points at which one can be put. */
async function countPoints(scenario: Scenario): Promise<{ proposals: number; calls: number }> {
  const world = setUp(scenario);
  const engine = lead(world, 1);
  const [id] = world.submit([scenario.op]);
  await settle(world, () => allEnded(world));
  assertOutcome(world, scenario, id!, `${scenario.name}, no fault`);
  engine.stop();
  return { proposals: world.proposals.length, calls: world.calls.length };
}

for (const scenario of scenarios) {
  test(`${scenario.name}: every leader death is survived`, async () => {
    const points = await countPoints(scenario);
    for (let at = 0; at < points.proposals; at++) {
      for (const fate of ['lose', 'apply-then-lose'] satisfies ProposalFate[]) {
        const context = `${scenario.name}, ${fate} at proposal ${at}`;
        const world = setUp(scenario);
        let dead = false;
        const first = lead(world, 1, {
          proposal: (_command, count) => {
            if (dead) assert.fail(`${context}: a proposal left after the end of the term`);
            if (count < at) return 'apply';
            dead = true;
            return fate;
          },
        });
        const [id] = world.submit([scenario.op]);
        await settle(world, () => dead || allEnded(world));
        first.stop();
        const second = lead(world, 2);
        await settle(world, () => allEnded(world));
        assertOutcome(world, scenario, id!, context);
        second.stop();
      }
    }
    for (let at = 0; at < points.calls; at++) {
      const context = `${scenario.name}, leader dies in call ${at}`;
      const world = setUp(scenario);
      let dead = false;
      let first: JobEngine | null = null;
      first = lead(world, 1, {
        proposal: () => (dead ? assert.fail(`${context}: a proposal left after stop()`) : 'apply'),
        call: (_call, count) => {
          if (count !== at) return;
          dead = true;
          first!.stop();
        },
      });
      const [id] = world.submit([scenario.op]);
      await settle(world, () => dead);
      const second = lead(world, 2);
      await settle(world, () => allEnded(world));
      assertOutcome(world, scenario, id!, context);
      second.stop();
    }
  });

  test(`${scenario.name}: cancellation at every point leaves all or nothing`, async () => {
    const points = await countPoints(scenario);
    for (let at = 0; at < points.proposals; at++) {
      const context = `${scenario.name}, canceled after proposal ${at}`;
      const world = setUp(scenario);
      let id = 0;
      const engine = lead(world, 1, {
        proposal: (_command, count) => {
          if (count === at && id > 0 && !ended(world, id))
            world.apply({ type: 'job-cancel', time: 2, job: id });
          return 'apply';
        },
      });
      id = world.submit([scenario.op])[0]!;
      await settle(world, () => allEnded(world));
      if (scenario.ends_cluster && world.state.count('cluster') === 0) continue;
      const job = world.job(id);
      assert.ok(
        job.status === 'success' || job.status === 'canceled',
        `${context}: ${job.status} ${JSON.stringify(job.ops[0]!.result)}`,
      );
      if (job.status === 'success') scenario.check(world);
      if (job.status === 'success' || !scenario.mends) assert.deepEqual(leftovers(world), [], context);
      engine.stop();
    }
  });
}

/** Whatever their parameters. */
const always_refused = new Set(['OP_NODE_ADD']);

test('every opcode that can run has a scenario', () => {
  const covered = new Set(scenarios.map((scenario) => scenario.op.OP_ID));
  const missing = [...opcodes.keys()].filter((id) => !covered.has(id) && !always_refused.has(id));
  assert.deepEqual(missing, []);
});

test('a create that fails at any step is undone, also by a leader that takes over in the undo', async () => {
  const points = await countPoints(scenarios.find(({ op }) => op === create)!);
  for (let at = 0; at < points.calls; at++) {
    const failing: Hooks['call'] = (call) => {
      if (!call.key.undo && call.key.step === failing_step)
        throw new NodeCallError('failed', 'no space left');
    };
    let failing_step = -1;
    const probe = createFakeWorld();
    let seen = 0;
    const first_probe = lead(probe, 1, {
      call: (call) => {
        if (seen++ === at) failing_step = call.key.step;
      },
    });
    const [probed] = probe.submit([create]);
    await settle(probe, () => ended(probe, probed!));
    first_probe.stop();

    const whole = createFakeWorld();
    const engine = lead(whole, 1, { call: failing });
    const [id] = whole.submit([create]);
    await settle(whole, () => ended(whole, id!));
    engine.stop();
    assert.equal(whole.job(id!).status, 'error');
    assert.match(JSON.stringify(whole.job(id!).ops[0]!.result), /no space left/);
    assert.deepEqual(leftovers(whole), [], `failed at call ${at}`);
    assert.equal(whole.state.count('instances'), 0);

    const total = whole.proposals.length;
    for (let cut = 0; cut < total; cut++) {
      const world = createFakeWorld();
      let dead = false;
      const first = lead(world, 1, {
        call: failing,
        proposal: (_command, count) => {
          if (count < cut) return 'apply';
          dead = true;
          return 'lose';
        },
      });
      const [cut_id] = world.submit([create]);
      await settle(world, () => dead || ended(world, cut_id!));
      first.stop();
      const second = lead(world, 2, { call: failing });
      await settle(world, () => ended(world, cut_id!));
      second.stop();
      assert.equal(world.job(cut_id!).status, 'error', `failed at call ${at}, cut at ${cut}`);
      assert.match(JSON.stringify(world.job(cut_id!).ops[0]!.result), /no space left/);
      assert.deepEqual(leftovers(world), [], `failed at call ${at}, cut at ${cut}`);
      assert.equal(world.state.count('instances'), 0);
    }
  }
});

test("a new leader does not act on an earlier one's evidence: the node came back", async () => {
  const world = createFakeWorld();
  loseNode1(world);
  let dead = false;
  const first = lead(world, 1, {
    proposal: (command) => {
      if (command.type !== 'step-end' || command.begin?.name !== 'owner') return 'apply';
      assert.equal(world.barred.get(node_uuid(1)), 1, 'barred before the proposal');
      dead = true;
      return 'lose';
    },
  });
  const [id] = world.submit([{ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web' }]);
  await settle(world, () => dead);
  first.stop();
  assert.equal(world.barred.get(node_uuid(1)), 1, 'the bar outlives a proposal of unknown outcome');
  // It lives, and its guest runs on.
  world.evidence.delete(node_uuid(1));
  world.nodes.get(node_uuid(1))!.guests.set('web', 1);
  const second = lead(world, 2);
  await settle(world, () => ended(world, id!));
  second.stop();
  assert.equal(world.job(id!).status, 'error');
  assert.deepEqual(runsOn(world), [node_uuid(1)]);
  assert.equal(web(world)?.owner.epoch, 1);
  assert.equal(world.barred.size, 0);
});

test('a node is barred from leases while a step is ended for its loss, and no longer', async () => {
  const world = createFakeWorld();
  loseNode1(world);
  const barred: unknown[] = [];
  const engine = lead(world, 1, {
    proposal: (command) => {
      if (command.type === 'step-end' && command.status === 'node-lost')
        barred.push(world.barred.get(node_uuid(1)));
      return 'apply';
    },
  });
  const [id] = world.submit([{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' }]);
  await settle(world, () => ended(world, id!));
  assert.deepEqual([barred, world.barred.size], [[1], 0]);
  engine.stop();
});
