/**
 * Scenarios for jobs that create, run, change and remove instances. resume.test.ts interrupts each of them at
 * every step.
 */
import assert from 'node:assert/strict';
import { instanceAdd } from '../../config/testing/fixtures.ts';
import type { RunContext } from '../engine/op-context.ts';
import { networkCommands } from '../opcodes/instance/communication.ts';
import { node_uuid } from './fake-world.ts';
import { create, giveUpNode1, loseNode1, runsOn, type Scenario, web, withWeb } from './scenario.ts';

export const instance_scenarios: readonly Scenario[] = [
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
    name: 'enroll certificates',
    op: { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', skein_enroll_certificates: true },
    prepare: withWeb({ template: 'mirror', up: false, secure_boot: true }),
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, [['certificate', 'Windows UEFI CA 2023']]),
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
    name: 'remove',
    op: { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' },
    prepare: withWeb(),
    check: (w) => assert.deepEqual([web(w), runsOn(w)], [undefined, []]),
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
    name: 'remove with mirrored disks',
    op: { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => assert.deepEqual([web(w), runsOn(w)], [undefined, []]),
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
    name: 'reinstall of an instance whose node is given up',
    op: { OP_ID: 'OP_INSTANCE_REMAKE', instance_name: 'web', skein_repair: true },
    prepare: giveUpNode1,
    check: (w) => {
      const { owner, owner_log, disks } = web(w)!;
      assert.notEqual(owner.node, node_uuid(1));
      assert.deepEqual([runsOn(w), owner.epoch], [[owner.node], 2]);
      assert.equal(owner_log.at(-1)?.evidence.kind, 'word');
      assert.deepEqual([...w.nodes.get(owner.node)!.disks], disks);
      // The old disk is kept on the lost node, because its data may still be recovered.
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
];
