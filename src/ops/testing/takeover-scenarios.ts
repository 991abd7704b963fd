/** The takeover of a Ganeti instance and its release, for the test that kills the leader at each step. */
import assert from 'node:assert/strict';
import type { OpInput } from '../../config/model.ts';
import { enableDrbd, type FakeWorld, node_uuid } from './fake-world.ts';
import type { Scenario } from './scenario.ts';

const [n1, n2, n3] = [1, 2, 3].map(node_uuid);

export const take_over: OpInput = {
  OP_ID: 'OP_INSTANCE_TAKE_OVER',
  master: n3,
  master_name: 'master',
  record: 'version',
  other_nodes: [],
  object: {
    type: 'instance-add',
    instance: {
      uuid: 'theirs',
      name: 'web',
      primary_node: n2,
      os: '',
      hypervisor: 'fake',
      hvparams: {},
      beparams: {},
      osparams: {},
      admin_state: 'down',
      admin_state_source: 'admin',
      disk_template: 'drbd',
      disks: ['their-disk'],
      nics: [],
      tags: [],
    },
    disks: [
      {
        uuid: 'their-disk',
        name: null,
        dev_type: 'drbd',
        size: 65,
        mode: 'rw',
        iv_name: 'disk/0',
        instance: 'theirs',
        logical_id: [n1, n2, 11_000, 0, 3, ''],
        params: { vg: 'xenvg', metavg: 'xenvg', volume: 'lv.disk0', protocol: 'C' },
        mirror: { nodes: [n2, n1], epoch: 1, since: 1, in_sync: [n2] },
      },
    ],
  },
};

export function withGanetiVolumes(world: FakeWorld): void {
  enableDrbd(world);
  for (const node of [n1, n2]) world.nodes.get(node!)!.foreign_volumes.add('their-disk');
}

export const takeover_scenarios: readonly Scenario[] = [
  {
    name: 'take over',
    op: take_over,
    prepare: withGanetiVolumes,
    check: (world) =>
      assert.deepEqual(world.state.get('disks', 'their-disk')?.logical_id, [n1, n2, 11_000, 0, 3, 'secret']),
  },
  {
    name: 'release',
    op: { OP_ID: 'OP_INSTANCE_RELEASE', instance_name: 'web' },
    prepare: (world) => void world.addInstance('web', { template: 'drbd' }),
    check(world) {
      assert.equal(world.state.count('instances'), 0);
      assert.deepEqual(
        [...world.nodes.values()].map(({ foreign_volumes }) => foreign_volumes.size),
        [1, 1, 0],
      );
    },
  },
];
