/** Scenarios for jobs on disks. resume.test.ts interrupts each of them at every step. */
import assert from 'node:assert/strict';
import { type FakeWorld, node_uuid } from './fake-world.ts';
import { giveUpNode1, runsOn, type Scenario, web, withWeb } from './scenario.ts';

/** Adds the instance `web`, and a detached disk that is left from a removed instance. */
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

function addPool(world: FakeWorld): void {
  const pool = { uuid: 'pool-fast', name: 'fast', kind: 'dir', location: '/fast', nodes: null } as const;
  world.apply({ type: 'pool-add', time: 1, pool });
}

const moveOf = (template: string, up: boolean): Scenario => ({
  name: `move a ${template} disk of a ${up ? 'running' : 'stopped'} instance`,
  op: { OP_ID: 'OP_INSTANCE_MOVE_DISK', instance_name: 'web', disks: [0], pool: 'fast' },
  prepare(w) {
    w.addInstance('web', { template, up });
    addPool(w);
  },
  check(w) {
    const { uuid, params, mirror } = w.state.get('disks', web(w)!.disks[0]!)!;
    assert.deepEqual([params?.['pool'], mirror?.in_sync], ['fast', mirror?.nodes]);
    for (const node of mirror?.nodes ?? [node_uuid(1)])
      assert.deepEqual([...w.nodes.get(node)!.disks], [uuid]);
  },
});

export const disk_scenarios: readonly Scenario[] = [
  moveOf('mirror', true),
  moveOf('file', false),
  {
    ...moveOf('file', false),
    name: 'drain a storage pool',
    op: { OP_ID: 'OP_POOL_DRAIN', pool_name: 'default-dir', target_pool: 'fast' },
  },
  {
    name: 'a detached disk is moved',
    op: { OP_ID: 'OP_DISK_MOVE', disk: 'disk-old', pool: 'fast' },
    prepare(w) {
      withDetached(w);
      addPool(w);
    },
    check(w) {
      const { uuid, params } = w.state.list('disks').find(({ detached }) => detached)!;
      assert.deepEqual([params?.['pool'], ...w.nodes.get(node_uuid(1))!.disks], ['fast', 'disk-web', uuid]);
    },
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
    name: 'grow a mirrored disk',
    op: { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'web', disk: 0, amount: 512, wait_for_sync: false },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => {
      const { size, mirror } = w.state.get('disks', 'disk-web')!;
      assert.equal(size, 128 + 512);
      assert.deepEqual([mirror?.in_sync, mirror?.since], [[node_uuid(1)], 1]);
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
    name: 'convert to mirror while the guest runs',
    op: { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', disk_template: 'mirror', remote_node: 'n2' },
    prepare: withWeb({ template: 'file' }),
    check: (w) => {
      const { disks, copied, plugged } = w.nodes.get(node_uuid(1))!;
      assert.deepEqual(
        [web(w)?.disk_template, web(w)?.owner.epoch, runsOn(w)],
        ['mirror', 1, [node_uuid(1)]],
      );
      for (const set of [disks, copied, plugged, w.nodes.get(node_uuid(2))!.disks])
        assert.deepEqual([...set], web(w)?.disks);
    },
  },
  {
    name: 'wait for a second copy',
    op: { OP_ID: 'OP_INSTANCE_AWAIT_SYNC', instance_name: 'web' },
    prepare: withWeb({ template: 'mirror' }),
    check: (w) => assert.equal(w.state.get('disks', 'disk-web')!.mirror?.in_sync.length, 2),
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
];
