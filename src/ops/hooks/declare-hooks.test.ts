/**
 * Runs a sequence of operations, and checks on which nodes the hook scripts of each run and which variables
 * they get.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findGroup } from '../opcodes/common/lookup.ts';
import { createFakeWorld, node_uuid } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';

const web = { instance_name: 'web' };
const own = { instance_name: 'own' };
const lan = { network_name: 'lan' };
const link = { ...lan, group_name: 'default' };
const made = {
  mode: 'create',
  os_type: 'noop',
  disk_template: 'sharedfile',
  disks: [{ size: 128 }],
  pnode: 'n2',
};

/**
 * Each row has a hook, an opcode, its parameters, the numbers of the nodes that run the pre/post hooks (node
 * 1 is the leader), and some expected variables of the last run.
 */
const day = [
  ['cluster-rename', 'CLUSTER_RENAME', { name: 'geese' }, '1/1', 'NEW_NAME=geese'],
  ['cluster-modify', 'CLUSTER_SET_PARAMS', { max_running_jobs: 9 }, '1/1', 'OP_TARGET=geese'],
  ['cluster-verify', 'CLUSTER_VERIFY', {}, '/123', 'CLUSTER_TAGS=,NODE_TAGS_n3='],
  ['group-add', 'GROUP_ADD', { group_name: 'a' }, '1/1', 'GROUP_NAME=a'],
  [
    'group-modify',
    'GROUP_SET_PARAMS',
    { group_name: 'a', alloc_policy: 'last_resort' },
    '1/1',
    'NEW_ALLOC_POLICY=last_resort',
  ],
  ['group-rename', 'GROUP_RENAME', { group_name: 'a', new_name: 'b' }, '1/1', 'OLD_NAME=a,NEW_NAME=b'],
  ['group-remove', 'GROUP_REMOVE', { group_name: 'b' }, '1/1', 'GROUP_NAME=b'],
  [
    'network-add',
    'NETWORK_ADD',
    { ...lan, network: '10.7.0.0/24', network6: 'fd00::/64' },
    '1/1',
    'NETWORK_SUBNET=10.7.0.0/24,NETWORK_SUBNET6=fd00::/64',
  ],
  [
    'network-modify',
    'NETWORK_SET_PARAMS',
    { ...lan, gateway: '10.7.0.1' },
    '1/1',
    'NETWORK_GATEWAY=10.7.0.1,POST_NETWORK_GATEWAY=10.7.0.1',
  ],
  [
    'network-connect',
    'NETWORK_CONNECT',
    { ...link, network_mode: 'bridged', network_link: 'br7' },
    '123/123',
    'GROUP_NAME=default,GROUP_NETWORK_LINK=br7,GROUP_NETWORK_VLAN=',
  ],
  [
    'instance-add',
    'INSTANCE_CREATE',
    { ...web, ...made, nics: [{ network: 'lan', ip: 'pool+pool6' }] },
    '12/12',
    'INSTANCE_NIC0_LINK=br7,INSTANCE_NIC0_NETWORK_GATEWAY=10.7.0.1,INSTANCE_NIC0_IPS=10.7.0.2 fd00::1',
  ],
  ['instance-reboot', 'INSTANCE_REBOOT', { ...web, reboot_type: 'hard' }, '12/12', 'REBOOT_TYPE=hard'],
  ['instance-migrate', 'INSTANCE_MIGRATE', { ...web, target_node: 'n3' }, '123/123', 'NEW_PRIMARY=n3'],
  ['instance-failover', 'INSTANCE_FAILOVER', { ...web, target_node: 'n2' }, '123/123', 'OLD_PRIMARY=n3'],
  ['instance-stop', 'INSTANCE_SHUTDOWN', web, '12/12', 'TIMEOUT=120,POST_INSTANCE_STATUS=down'],
  [
    'instance-modify',
    'INSTANCE_SET_PARAMS',
    { ...web, beparams: { vcpus: 2 } },
    '12/12',
    'INSTANCE_VCPUS=2,INSTANCE_BE_vcpus=1,POST_INSTANCE_BE_vcpus=2',
  ],
  ['disk-grow', 'INSTANCE_GROW_DISK', { ...web, disk: 0, amount: 8 }, '12/12', 'DISK=0,AMOUNT=8'],
  ['instance-reinstall', 'INSTANCE_REINSTALL', web, '12/12', 'INSTANCE_OS_TYPE=noop'],
  ['instance-export', 'BACKUP_EXPORT', { ...web, target_node: 'n3' }, '123/123', 'EXPORT_NODE=n3'],
  ['instance-rename', 'INSTANCE_RENAME', { ...web, new_name: 'db' }, '12/12', 'INSTANCE_NEW_NAME=db'],
  ['instance-start', 'INSTANCE_STARTUP', { instance_name: 'db' }, '12/12', 'FORCE=False'],
  ['instance-remove', 'INSTANCE_REMOVE', { instance_name: 'db' }, '1/12', 'SHUTDOWN_TIMEOUT=120'],
  [
    'instance-add',
    'INSTANCE_CREATE',
    { ...own, ...made, disk_template: 'file', nics: [], start: false },
    '12/12',
    'ADD_MODE=create',
  ],
  ['instance-move', 'INSTANCE_MOVE', { ...own, target_node: 'n3' }, '123/123', 'TARGET_NODE=n3'],
  ['instance-recreate-disks', 'INSTANCE_RECREATE_DISKS', own, '13/13', 'INSTANCE_DISK0_SIZE=128'],
  ['instance-remove', 'INSTANCE_REMOVE', own, '1/13', 'INSTANCE_PRIMARY=n3'],
  [
    'instance-add',
    'INSTANCE_CREATE',
    { ...own, ...made, disk_template: 'mirror', snode: 'n1', nics: [], start: false },
    '12/12',
    'INSTANCE_SECONDARIES=n1',
  ],
  [
    'mirrors-replace',
    'INSTANCE_REPLACE_DISKS',
    { ...own, mode: 'replace_new_secondary', remote_node: 'n3' },
    '123/123',
    'OLD_SECONDARY=n1,NEW_SECONDARY=n3',
  ],
  ['instance-remove', 'INSTANCE_REMOVE', own, '1/123', 'INSTANCE_SECONDARIES=n3'],
  ['network-disconnect', 'NETWORK_DISCONNECT', link, '123/123', 'NETWORK_NAME=lan,GROUP_NETWORK_LINK=br7'],
  ['network-rename', 'NETWORK_RENAME', { ...lan, new_name: 'wan' }, '1/1', 'OLD_NAME=lan,NEW_NAME=wan'],
  ['network-remove', 'NETWORK_REMOVE', { network_name: 'wan' }, '1/1', 'NETWORK_NAME=wan'],
  [
    'instance-add',
    'INSTANCE_CREATE',
    { ...own, ...made, disk_template: 'diskless', disks: [], nics: [] },
    '12/12',
    'INSTANCE_DISK_COUNT=0',
  ],
  ['group-add', 'GROUP_ADD', { group_name: 'c' }, '1/1', 'GROUP_NAME=c'],
  ['none', 'GROUP_ASSIGN_NODES', { group_name: 'c', nodes: ['n3'] }, '/', ''],
  [
    'instance-change-group',
    'INSTANCE_CHANGE_GROUP',
    { ...own, target_groups: ['c'] },
    '1/1',
    'TARGET_GROUPS=uuid of c',
  ],
  ['instance-remove', 'INSTANCE_REMOVE', own, '1/13', 'INSTANCE_PRIMARY=n3'],
  [
    'group-evacuate',
    'GROUP_EVACUATE',
    { group_name: 'c' },
    '13/13',
    'GROUP_NAME=c,TARGET_GROUPS=uuid of default',
  ],
  ['node-migrate', 'NODE_MIGRATE', { node_name: 'n3' }, '1/1', 'NODE_NAME=n3'],
  ['node-modify', 'NODE_SET_PARAMS', { node_name: 'n3', drained: true }, '13/13', 'DRAINED=True'],
  ['node-remove', 'NODE_REMOVE', { node_name: 'n3', give_up: ['exports'] }, '12/123', 'NODE_NAME=n3'],
  ['node-remove', 'NODE_REMOVE', { node_name: 'n2', dry_run: true }, '1/', 'NODE_NAME=n2'],
  ['node-remove', 'NODE_REMOVE', { node_name: 'n2' }, '1/12', 'NODE_NAME=n2'],
  ['cluster-destroy', 'CLUSTER_DESTROY', { dry_run: true }, '/', ''],
  ['cluster-destroy', 'CLUSTER_DESTROY', {}, '/1', 'OP_TARGET=geese'],
] as const;

test('each operation runs its hooks on the right nodes, with the right variables', async (t) => {
  const world = createFakeWorld();
  const numbers = [1, 2, 3];
  const engine = lead(world, 1);
  t.after(() => engine.stop());
  for (const [hook, id, params, where, variables] of day)
    await t.test(hook, async () => {
      for (const { uuid } of world.state.list('nodes'))
        world.apply({ type: 'node-hooks', time: 1, uuid, hooks: [`${hook}-post`, `${hook}-pre`] });
      const earlier = world.calls.length;
      if (hook === 'instance-recreate-disks') {
        world.nodes.get(node_uuid(3))!.disks.clear();
        // A real host would have deleted the disks that the move has left behind.
        for (const { disk, node } of world.state.list('former_disks').flatMap(({ volumes }) => volumes))
          world.apply({ type: 'former-volume-gone', time: 1, disk, node });
      }
      const [job] = world.submit([{ OP_ID: `OP_${id}`, ...params }]);
      await settle(world, () => ended(world, job!));
      // The job no longer exists if it has destroyed the cluster.
      const result = world.job(job!)?.ops[0]?.result;
      const runs = world.calls.slice(earlier).filter(({ args }) => args.hook === hook);
      const on = (phase: string) =>
        numbers
          .filter((at) => runs.some(({ node, args }) => node === node_uuid(at) && args.phase === phase))
          .join('');
      assert.equal(`${on('pre')}/${on('post')}`, where, String(result));
      const told = runs.at(-1)?.args.env as Record<string, string>;
      assert.equal(
        variables.replace(/(\w+)=[^,]*/g, (_, name) => `${name}=${told[name]}`),
        variables.replace(/uuid of (\w+)/, (_, name) => findGroup(world.state, name)!.uuid),
      );
    });
});
