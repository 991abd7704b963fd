/** Jobs on instances with DRBD disks, for the test that kills the leader at each step. */
import assert from 'node:assert/strict';
import { readDrbdId } from '../../config/disks/drbd.ts';
import { enableDrbd, type FakeWorld, node_uuid } from './fake-world.ts';
import type { Scenario } from './scenario.ts';

const [n1, n2, n3] = [1, 2, 3].map(node_uuid);
const web = { instance_name: 'web' };
const withWeb = (world: FakeWorld): void => void world.addInstance('web', { template: 'drbd' });
const volumeCounts = (world: FakeWorld): readonly number[] =>
  [...world.nodes.values()].map(({ disks }) => disks.size);
const firstDisk = (world: FakeWorld) => world.state.list('disks')[0]!;

export const drbd_scenarios: readonly Scenario[] = [
  {
    name: 'create with DRBD disks',
    op: {
      OP_ID: 'OP_INSTANCE_CREATE',
      ...web,
      mode: 'create',
      disk_template: 'drbd',
      os_type: 'noop',
      disks: [{ size: 128 }, { size: 128 }],
      nics: [],
      pnode: 'n2',
      snode: 'n3',
      wait_for_sync: false,
    },
    prepare: enableDrbd,
    check(world) {
      const [first, second] = world.state.list('disks').map(({ logical_id }) => readDrbdId(logical_id));
      assert.deepEqual(
        [first!.nodes, first!.minors],
        [
          [n2, n3],
          [first!.port, first!.port],
        ],
      );
      assert.notEqual(first!.port, second!.port);
      const { uuid, iv_name, params } = firstDisk(world);
      const volume = `${uuid}.${iv_name.replace('/', '')}`;
      assert.deepEqual(params, { vg: 'xenvg', metavg: 'xenvg', volume, protocol: 'C' });
      assert.deepEqual(volumeCounts(world), [0, 2, 2]);
    },
  },
  {
    name: 'failover with DRBD disks',
    op: { OP_ID: 'OP_INSTANCE_FAILOVER', ...web },
    prepare: withWeb,
    check: (world) => assert.deepEqual(firstDisk(world).mirror?.in_sync, [n2]),
  },
  {
    name: 'migrate with DRBD disks',
    op: { OP_ID: 'OP_INSTANCE_MIGRATE', ...web },
    prepare: withWeb,
    check(world) {
      assert.equal(world.state.list('instances')[0]!.owner.node, n2);
      assert.deepEqual(firstDisk(world).mirror?.in_sync, [n1, n2]);
    },
  },
  {
    name: 'grow a DRBD disk',
    op: { OP_ID: 'OP_INSTANCE_GROW_DISK', ...web, disk: 0, amount: 128, wait_for_sync: false },
    prepare: withWeb,
    check(world) {
      const { size, mirror } = firstDisk(world);
      assert.deepEqual([size, mirror?.in_sync, mirror?.since], [256, [n1], 1]);
    },
  },
  {
    name: 'a new secondary for DRBD disks',
    op: { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', ...web, mode: 'replace_new_secondary', remote_node: 'n3' },
    prepare: withWeb,
    check(world) {
      assert.deepEqual(readDrbdId(firstDisk(world).logical_id).nodes, [n1, n3]);
      assert.deepEqual(volumeCounts(world), [1, 0, 1]);
    },
  },
  {
    name: 'remove with DRBD disks',
    op: { OP_ID: 'OP_INSTANCE_REMOVE', ...web },
    prepare: withWeb,
    check: (world) => assert.deepEqual(volumeCounts(world), [0, 0, 0]),
  },
];
