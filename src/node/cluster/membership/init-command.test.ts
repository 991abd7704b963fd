import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { default_ha, scaled_ha } from '../../../config/defaults.ts';
import { default_hvparams } from '../../../config/hypervisors/index.ts';
import { createState } from '../../../config/store/state.ts';
import { accept, nodeJoin, stateWith, tokenAdd } from '../../../config/testing/fixtures.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { joinSettings } from './first-settings.ts';
import { haParams, type InitParams, init_schema, initCommand } from './init-command.ts';

const facts = {
  time: 1_700_000_000,
  cluster_uuid: 'c',
  group_uuid: 'g',
  node_uuid: 'n',
  peer_id: 'peer-1',
  addresses: ['/ip4/192.0.2.7/tcp/1820'],
  boot: 1,
};
const good: InitParams = {
  cluster_name: 'cluster.example',
  node_name: 'n1',
  primary_ip: '192.0.2.7',
  master_ip: '192.0.2.1',
  master_netdev: 'eth0',
  master_netmask: 32,
  enabled_hypervisors: ['kvm'],
  enabled_disk_templates: ['sharedfile'],
  file_storage_dir: '/srv/file',
  shared_file_storage_dir: '/srv/shared',
  nicparams: {},
  hvparams: {},
  ha: {},
  candidate_pool_size: 5,
};

test('what is accepted is a command that an empty state accepts', () => {
  for (const params of [
    good,
    { ...good, master_ip: '', master_netdev: '', master_netmask: 0 },
    { ...good, primary_ip: '2001:db8::7', master_ip: '2001:db8::1', master_netmask: 128 },
    { ...good, ha: { lease: 'scaled' } },
  ])
    assert.equal(createState().apply(1, initCommand(params, facts)).ok, true, JSON.stringify(params));
});

test('each bad value is refused by name, with what was expected', () => {
  const cases: readonly (readonly [Partial<InitParams>, RegExp])[] = [
    [{ primary_ip: 'n1' }, /primary_ip "n1": expected an IP address/],
    [{ secondary_ip: 'n1' }, /secondary_ip "n1": expected an IP address/],
    [{ hvparams: { kvm: { disk_type: 'banana' } } }, /disk_type="banana": expected one of paravirtual/],
    [{ nicparams: { mode: 'ext' } }, /mode is "ext"/],
    [{ settings: { hv_state: { kvm: { mem_node: -1 } } } }, /hv_state .*integers/],
    [{ settings: { osparams_private_cluster: {} } }, /after the cluster is created/],
    [{ master_ip: '300.1.1.1' }, /master_ip "300\.1\.1\.1"/],
    [{ master_netmask: 33 }, /master_netmask 33: expected a prefix length from 1 to 32/],
    [{ master_netmask: 1.5 }, /master_netmask 1\.5/],
    [{ master_netdev: 'eth 0' }, /master_netdev "eth 0"/],
    [{ master_netdev: 'a-name-too-long-for-linux' }, /master_netdev/],
    [{ enabled_hypervisors: [] }, /enabled_hypervisors is empty/],
    [{ enabled_hypervisors: ['vmware'] }, /"vmware" is not one of: kvm, fake/],
    [{ enabled_disk_templates: ['plain9'] }, /enabled_disk_templates: "plain9"/],
    [{ file_storage_dir: 'srv' }, /file_storage_dir "srv": expected an absolute path/],
    [{ shared_file_storage_dir: '/srv/../etc' }, /shared_file_storage_dir/],
    [{ ha: { lease: 'short' } }, /ha lease "short"/],
    [{ ha: { leese_ms: 1 } }, /unknown HA parameter "leese_ms"/],
    [{ ha: { toString: 1 } as unknown as InitParams['ha'] }, /unknown HA parameter "toString"/],
    [{ ha: { lease_ms: '10' } }, /lease_ms is "10": expected an integer from 1 to 300000/],
    [{ ha: { lease_ms: -1 } }, /lease_ms is -1: expected an integer from 1 to 300000/],
  ];
  for (const [change, message] of cases)
    assert.throws(
      () => initCommand({ ...good, ...change }, facts),
      (error: Error) =>
        error instanceof ApiFailure && error.code === 'invalid' && message.test(error.message),
      JSON.stringify(change),
    );
});

test('what only the state can judge is refused by it, before anything is written', () => {
  const bad = [
    { cluster_name: 'bad name!' },
    { node_name: '../n1' },
    { ipolicy: { 'vcpu-ratio': 0 } },
    { ipolicy: { 'disk-templates': ['file'] } },
  ];
  for (const change of bad) {
    const applied = createState().apply(1, initCommand({ ...good, ...change }, facts));
    assert.equal(applied.ok, false, JSON.stringify(change));
  }
});

test('lease sets and single values', () => {
  assert.deepEqual(haParams({}), default_ha);
  assert.deepEqual(haParams({ lease: 'scaled' }), scaled_ha);
  assert.equal(haParams({ lease_ms: 20_000 }).lease_ms, 20_000);
});

test('cluster init takes the values that cluster modify takes', () => {
  const ha = {
    margin_ms: 0,
    drift: 0,
    power_off_after_ms: 0,
    fix_storage_after_ms: 0,
    power_off_hung: 'yes',
  };
  const params = { ...good, ...init_schema.parse({ ...good, ha, candidate_pool_size: 1_000 }) };
  const cluster = stateWith(initCommand(params, facts)).get('cluster', 'cluster');
  assert.deepEqual([cluster?.ha, cluster?.candidate_pool_size], [{ ...default_ha, ...ha }, 1_000]);
  // A stored default would prevent a downgrade.
  const usual = stateWith(initCommand({ ...good, ha: { power_off_hung: 'no' } }, facts));
  assert.deepEqual(usual.get('cluster', 'cluster')?.ha, default_ha);
});

test('a policy given at the founding is the cluster’s', () => {
  const state = createState();
  assert.ok(state.apply(1, initCommand({ ...good, ipolicy: { 'memory-ratio': 2 } }, facts)).ok);
  assert.deepEqual(state.get('cluster', 'cluster')?.ipolicy, { 'memory-ratio': 2 });
});

test('a cluster has its settings from its first entry on, and a node from its joining', () => {
  const settings = { beparams: { memory: '1g' }, default_iallocator: 'hail' };
  const params = { ...good, settings, secondary_ip: '10.0.0.1', hvparams: default_hvparams };
  const state = stateWith(initCommand(params, facts));
  assert.deepEqual(state.get('cluster', 'cluster')?.beparams, { maxmem: 1_024, minmem: 1_024 });
  const node = joinSettings({ secondary_ip: '10.0.0.2', hv_state: { kvm: { mem_node: '2g' } } });
  accept(state, { ...tokenAdd('t'), group: 'g', node } as Command);
  accept(state, nodeJoin(2, 't'));
  assert.deepEqual(
    state.list('nodes').map((each) => [each.secondary_ip, each.hv_state_static]),
    [
      ['10.0.0.1', undefined],
      ['10.0.0.2', { kvm: { mem_node: 2_048 } }],
    ],
  );
  assert.throws(() => joinSettings({ offline: true }), ApiFailure);
});

test('a new cluster has no limit for migrations, unless it is given one', () => {
  const stored = (kvm: Record<string, number>) =>
    initCommand({ ...good, enabled_hypervisors: ['kvm'], hvparams: { kvm } }, facts).cluster.hvparams['kvm'];
  assert.deepEqual(stored({ migration_port: 9000 }), { migration_bandwidth: 0, migration_port: 9000 });
  assert.deepEqual(stored({ migration_bandwidth: 32 }), { migration_bandwidth: 32 });
});
