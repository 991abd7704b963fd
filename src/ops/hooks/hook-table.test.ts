/** A day's operations: whose scripts are run for each, and what they are told of it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../fake-world.ts';
import { lead, runOp } from '../test-harness.ts';

const web = { instance_name: 'web' };
const lan = { network_name: 'lan' };
const link = { ...lan, group_name: 'default' };
const made = {
  mode: 'create',
  os_type: 'noop',
  disk_template: 'sharedfile',
  disks: [{ size: 128 }],
  pnode: 'n2',
};

/** Hook, opcode, its parameters, numbers of the nodes before/afterwards (1 leads), some variables afterwards. */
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
    'POST_NETWORK_GATEWAY=10.7.0.1',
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
    'POST_INSTANCE_VCPUS=2',
  ],
  ['disk-grow', 'INSTANCE_GROW_DISK', { ...web, disk: 0, amount: 8 }, '12/12', 'DISK=0,AMOUNT=8'],
  ['instance-reinstall', 'INSTANCE_REINSTALL', web, '12/12', 'INSTANCE_OS_TYPE=noop'],
  ['instance-export', 'BACKUP_EXPORT', { ...web, target_node: 'n3' }, '123/123', 'EXPORT_NODE=n3'],
  ['instance-rename', 'INSTANCE_RENAME', { ...web, new_name: 'db' }, '12/12', 'INSTANCE_NEW_NAME=db'],
  ['instance-start', 'INSTANCE_STARTUP', { instance_name: 'db' }, '12/12', 'FORCE=False'],
  ['instance-remove', 'INSTANCE_REMOVE', { instance_name: 'db' }, '1/12', 'SHUTDOWN_TIMEOUT=120'],
  ['network-disconnect', 'NETWORK_DISCONNECT', link, '123/123', 'NETWORK_NAME=lan,GROUP_NETWORK_LINK=br7'],
  ['network-rename', 'NETWORK_RENAME', { ...lan, new_name: 'wan' }, '1/1', 'OLD_NAME=lan,NEW_NAME=wan'],
  ['network-remove', 'NETWORK_REMOVE', { network_name: 'wan' }, '1/1', 'NETWORK_NAME=wan'],
  ['node-migrate', 'NODE_MIGRATE', { node_name: 'n3' }, '1/1', 'NODE_NAME=n3'],
  ['node-modify', 'NODE_SET_PARAMS', { node_name: 'n3', drained: true }, '13/13', 'DRAINED=True'],
  ['node-remove', 'NODE_REMOVE', { node_name: 'n3' }, '12/12', 'NODE_NAME=n3'],
] as const;

test('each operation has its nodes and its variables', async (t) => {
  const world = createFakeWorld();
  const numbers = [1, 2, 3];
  const engine = lead(world, 1);
  t.after(() => engine.stop());
  for (const [hook, id, params, where, variables] of day)
    await t.test(hook, async () => {
      for (const uuid of numbers.map(node_uuid))
        world.apply({ type: 'node-hooks', time: 1, uuid, hooks: [`${hook}-post`, `${hook}-pre`] });
      const result = await runOp(world, { OP_ID: `OP_${id}`, ...params });
      const runs = world.calls.filter(({ args }) => args.hook === hook);
      const on = (phase: string) =>
        numbers
          .filter((at) => runs.some(({ node, args }) => node === node_uuid(at) && args.phase === phase))
          .join('');
      assert.equal(`${on('pre')}/${on('post')}`, where, String(result));
      const told = runs.at(-1)!.args.env as Record<string, string>;
      assert.equal(
        variables.replace(/(\w+)=[^,]*/g, (_, name) => `${name}=${told[name]}`),
        variables,
      );
    });
});
