/** Scenarios for jobs that move instances. resume.test.ts interrupts each of them at every step. */
import assert from 'node:assert/strict';
import { instanceAdd } from '../../config/testing/fixtures.ts';
import { type FakeWorld, node_uuid } from './fake-world.ts';
import { loseNode1, runsOn, type Scenario, strandWeb, web, withWeb } from './scenario.ts';

/** Adds a second node group and moves node 3 into it. */
const otherGroup = (world: FakeWorld) => {
  const { serial_no: _serial, ctime: _born, mtime: _changed, ...group } = world.state.list('groups')[0]!;
  world.apply({ type: 'group-add', time: 1, group: { ...group, uuid: 'group-2', name: 'other' } });
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(3), changes: { group: 'group-2' } });
};

export const move_scenarios: readonly Scenario[] = [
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
    name: 'failover with mirrored disks',
    op: { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(2)]);
      assert.deepEqual(w.state.get('disks', 'disk-web')!.mirror?.in_sync, [node_uuid(2)]);
    },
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
    name: 'migrate to a node without a replica',
    op: { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'web', target_node: 'n3', allow_new_replica: true },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => {
      assert.deepEqual(runsOn(w), [node_uuid(3)]);
      const { uuid, mirror } = w.state.get('disks', web(w)!.disks[0]!)!;
      assert.deepEqual(mirror?.in_sync.toSorted(), [node_uuid(1), node_uuid(3)]);
      assert.deepEqual(
        [...w.nodes.values()].map(({ disks }) => [...disks]),
        [[uuid], [], [uuid]],
      );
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
    name: 'start on a dead host',
    op: { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' },
    prepare: strandWeb,
    check: (w) => assert.deepEqual([runsOn(w), web(w)?.owner.epoch], [[web(w)?.owner.node], 2]),
  },
  ...['sharedfile', 'file'].map(
    (template): Scenario => ({
      name: `removal of a ${template} instance on a dead host`,
      op: { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' },
      prepare: (w) => strandWeb(w, template),
      // The local disk was lost with its host, so the world is inconsistent before the job.
      ...(template === 'file' && { mends: true }),
      check: (w) => assert.equal(web(w), undefined),
    }),
  ),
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
];
