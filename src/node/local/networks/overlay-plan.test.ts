import assert from 'node:assert/strict';
import test from 'node:test';
import type { Command } from '../../../config/commands.ts';
import {
  accept,
  cluster,
  group,
  node,
  now,
  refuses,
  stateWith,
  three_nodes,
} from '../../../config/testing/fixtures.ts';
import { hostPlan } from './overlay-plan.ts';
import { createPlans } from './plans.ts';

const forward = { protocol: 'tcp', port: 8080, address: '10.10.0.5', target_port: 80 } as const;
const add_network: Command = {
  type: 'network-add',
  time: now,
  overlay: true,
  network: {
    uuid: 'net',
    name: 'private',
    tags: [],
    network: '10.10.0.0/24',
    gateway: '10.10.0.1',
    network6: null,
    gateway6: null,
    mac_prefix: null,
    reserved: [forward.address],
    nat: true,
    forwards: [forward],
  },
};
const block = (...nat_blocked: string[]): Command => ({
  type: 'cluster-set',
  time: now,
  changes: { nat_blocked },
});

test('the plans name the nodes, the leader and all that NAT must not reach', () => {
  const state = stateWith(...three_nodes, block('203.0.113.0/24'));
  assert.equal(hostPlan(state, 'node-2'), null);
  accept(state, add_network);
  accept(state, { type: 'node-set', time: now, uuid: 'node-2', changes: { secondary_ip: '198.51.100.2' } });
  accept(state, {
    type: 'cluster-set',
    time: now,
    changes: { diskparams: { gluster: { host: 'bricks.test' } } },
  });
  const s3 = { region: 'r', access_key: 'a', secret_key: 's' };
  const target = {
    name: 'far',
    kind: 's3',
    location: 'https://s3.test:9000/bucket',
    node: null,
    s3,
    timeout_s: 60,
  } as const;
  accept(state, { type: 'backup-target-add', time: now, target });
  const plans = createPlans({ state, node_uuid: 'node-2', leader: () => 'node-3' });
  const { vni, forwarder, blocked, storage_hosts } = plans.network('net')!.overlay!;
  const node_addresses = ['192.0.2.11', '192.0.2.12', '192.0.2.13', '198.51.100.2'];
  assert.equal(forwarder, 'node-3');
  assert.deepEqual(blocked, [...node_addresses, cluster.master_ip, '203.0.113.0/24']);
  assert.deepEqual(storage_hosts, ['bricks.test', 's3.test']);
  assert.deepEqual(plans.host(), {
    endpoint: '198.51.100.2',
    endpoints: ['192.0.2.11', '192.0.2.13', '198.51.100.2'],
    translation: {
      node_addresses,
      master_ip: cluster.master_ip,
      forwards: [{ protocol: 'tcp', port: 8080, vni }],
    },
  });
});

test("a leader on a loopback address leaves its machine's network alone", () => {
  const state = stateWith(
    { type: 'cluster-init', time: now, cluster, group, node: { ...node, primary_ip: '127.0.0.2' } },
    add_network,
  );
  const plans = createPlans({ state, node_uuid: node.uuid, leader: () => node.uuid });
  assert.deepEqual([plans.host(), plans.forwarded()], [null, []]);
});

test('only IPv4 addresses and prefixes can be blocked', () => {
  for (const text of ['', 'nas.test', '192.0.2.1/24', '192.0.2.0/33', 'fd00::/8', '192.0.2.1 } accept'])
    refuses(stateWith(...three_nodes), block(text), 'invalid', /expected an IPv4 address/);
});
