import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';

test('cluster rename changes the name and the master IP, and refuses an unusable address', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const cluster = () => world.state.list('cluster')[0]!;
  const old = cluster().cluster_name;
  const rename = { OP_ID: 'OP_CLUSTER_RENAME', name: 'new.example' };
  assert.match(String(await runOp(world, { ...rename, name: old })), /is already called/);
  assert.match(String(await runOp(world, { ...rename, master_ip: 'here' })), /parameter master_ip: "?here/);
  const netmask = (master_netmask: number) =>
    world.apply({ type: 'cluster-set', time: 1, changes: { master_netmask } });
  netmask(64);
  assert.match(String(await runOp(world, { ...rename, master_ip: '192.0.2.9' })), /from 1 to 32/);
  netmask(24);
  const { primary_ip } = world.state.get('nodes', 'node-2')!;
  assert.match(String(await runOp(world, { ...rename, master_ip: primary_ip })), /node n2 has it/);
  assert.match(
    String(await runOp(world, { ...rename, master_ip: '192.0.2.66' })),
    /another host responds at this address/,
  );
  assert.equal(await runOp(world, { ...rename, master_ip: '192.0.2.9' }), 'new.example');
  assert.deepEqual([cluster().cluster_name, cluster().master_ip], ['new.example', '192.0.2.9']);

  assert.equal(await runOp(world, { OP_ID: 'OP_CLUSTER_DEACTIVATE_MASTER_IP' }), null);
  assert.equal(cluster().master_ip_down, true);
  await runOp(world, { OP_ID: 'OP_CLUSTER_ACTIVATE_MASTER_IP' });
  assert.equal(cluster().master_ip_down, false);
  engine.stop();
});

test('unused Ganeti settings are accepted at their fixed values, and refused otherwise', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const set = (changes: object) => runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes });
  const before = world.state.list('cluster')[0];
  const idle = {
    vg_name: '',
    default_iallocator: 'hail',
    enabled_data_collectors: { lv: true },
    hv_state: null,
    compression_tools: ['gzip', 'gzip-fast', 'gzip-slow'],
  };
  assert.equal(await set(idle), null);
  assert.equal(world.state.list('cluster')[0], before);
  const refused: readonly [object, RegExp][] = [
    [{}, /nothing to change/],
    [{ prealloc_wipe_disks: true }, /invalid prealloc_wipe_disks true: expected null or false/],
    [{ hidden_os: [['drop', 'x']] }, /invalid hidden_os .*"add" or "remove"/],
  ];
  for (const [changes, error] of refused) assert.match(String(await set(changes)), error);
  engine.stop();
});

test('Ganeti’s spellings take effect: drbd, no_KEY for a text, True, capitals in a MAC prefix', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const set = (changes: object) => runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes });
  await set({ diskparams: { drbd: { 'resync-rate': 100 } } });
  await set({ hvparams: { kvm: { kernel_path: false, acpi: 'False', vhost_net: 'True' } } });
  await set({ mac_prefix: 'AA:0:0F' });
  const { diskparams, hvparams, mac_prefix } = world.state.list('cluster')[0]!;
  engine.stop();
  assert.equal(mac_prefix, 'aa:00:0f');
  assert.deepEqual(diskparams, { mirror: { 'resync-rate': 100 } });
  assert.deepEqual(hvparams['kvm'], { kernel_path: '', acpi: false, vhost_net: true });
});

test('a storage directory cannot be changed while instances have disks in it', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const set = (changes: object) => runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes });
  const directory = () => world.state.list('cluster')[0]!.shared_file_storage_dir;
  world.addInstance('web');
  assert.equal(await set({ shared_file_storage_dir: '/srv' }), null, 'nothing is in the former one');
  assert.match(
    String(await set({ shared_file_storage_dir: '/new' })),
    /cannot be changed to \/new: these instances have disks in \/srv and could no longer start: web/,
  );
  assert.match(String(await set({ shared_file_storage_dir: '/a/../b' })), /is not a valid directory/);
  assert.equal(directory(), '/srv');
  assert.equal(await set({ shared_file_storage_dir: '/srv', file_storage_dir: '/new' }), null);
  engine.stop();
});

test('a blacklisted OS cannot be installed', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const set = (changes: object) => runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes });
  const create = {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: 'web',
    mode: 'create',
    disk_template: 'diskless',
    os_type: 'noop',
    disks: [],
    nics: [],
    pnode: 'n1',
    start: false,
  };
  await set({
    blacklisted_os: [
      ['add', 'noop'],
      ['add', 'b'],
      ['remove', 'c'],
    ],
    hidden_os: [['add', 'x']],
  });
  const { blacklisted_os, hidden_os } = world.state.list('cluster')[0]!;
  assert.deepEqual([blacklisted_os, hidden_os], [['b', 'noop'], ['x']]);
  assert.match(String(await runOp(world, { ...create, os_type: 'noop+v1' })), /OS noop is blacklisted/);
  await set({ blacklisted_os: [['remove', 'noop']] });
  assert.deepEqual(await runOp(world, create), ['n1']);
  engine.stop();
});

test('the verify opcodes return whether they passed, and verify-disks submits a job per group', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  world.addInstance('web');
  assert.equal(await runOp(world, { OP_ID: 'OP_CLUSTER_VERIFY_CONFIG' }), true);
  assert.equal(await runOp(world, { OP_ID: 'OP_CLUSTER_VERIFY_GROUP', group_name: 'default' }), true);
  world.nodes.get('node-1')!.guests.clear();
  assert.equal(await runOp(world, { OP_ID: 'OP_CLUSTER_VERIFY_GROUP', group_name: 'default' }), false);

  await runOp(world, { OP_ID: 'OP_NODE_SET_PARAMS', node_uuid: 'node-3', offline: true });
  const { jobs } = (await runOp(world, { OP_ID: 'OP_CLUSTER_VERIFY_DISKS' })) as {
    jobs: [boolean, number][];
  };
  assert.equal(jobs.length, 1);
  const [, id] = jobs[0]!;
  await settle(world, () => ended(world, id));
  assert.deepEqual(world.job(id).ops[0]!.result, [{}, [], {}]);
  engine.stop();
});

test('verify names a node that is not N+1 redundant, unless that check is skipped', async () => {
  const world = createFakeWorld(2);
  world.addInstance('web');
  world.apply({ type: 'cluster-set', time: 1, changes: { beparams: { maxmem: 1_000_000 } } });
  const engine = lead(world, 1);
  const said = async (skip_checks: string[]) =>
    String(await runOp(world, { OP_ID: 'OP_CLUSTER_VERIFY', skip_checks }));
  assert.match(
    await said([]),
    /ERROR,ENODEN1,node,n1,is not N\+1 redundant: if it failed, 1 of its instances/,
  );
  assert.doesNotMatch(await said(['nplusone_mem']), /ENODEN1/);
  engine.stop();
});

test('the nodes check changed defaults, and force overrides their refusal', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const set = async (changes: object) =>
    String(await runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes }));
  const cluster = () => world.state.list('cluster')[0]!;
  await set({ enabled_hypervisors: ['fake', 'kvm'] });
  world.nodes.get('node-2')!.problems = ['not here'];
  const hvparams = { kvm: { kernel_path: '/typo' } };
  const os_hvp = { noop: hvparams };
  const before = cluster();
  for (const changes of [{ nicparams: { mode: 'bridged', link: 'typo' } }, { os_hvp }, { hvparams }])
    assert.match(await set(changes), /^node \S+: not here; use --force/);
  assert.deepEqual(world.calls.at(-1)!.args.paths_of, hvparams.kvm);
  assert.equal(cluster(), before);

  await set({ os_hvp, force: true });
  assert.deepEqual(cluster().os_hvp, os_hvp);
  assert.equal(await set({ os_hvp }), 'null');
  await set({ os_hvp: { noop: { kvm: null } } });
  assert.deepEqual(cluster().os_hvp, {});
  await runOp(world, { OP_ID: 'OP_NODE_SET_PARAMS', node_uuid: 'node-2', offline: true });
  assert.equal(await set({ hvparams }), 'null');
  engine.stop();
});

test('auto_promote replaces the last master candidate with a node that is not drained', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const set = (node_uuid: string, changes: object) =>
    runOp(world, { OP_ID: 'OP_NODE_SET_PARAMS', node_uuid, ...changes });
  await set('node-2', { drained: true });
  await set('node-3', { master_candidate: false });
  assert.match(String(await set('node-1', { drained: true })), /last master candidate/);
  await set('node-1', { drained: true, auto_promote: true });
  assert.deepEqual(
    world.state.list('nodes').map((node) => node.master_candidate),
    [false, false, true],
  );
  engine.stop();
});

test('the settings of data collectors are merged, and a default is not stored', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const set = (changes: object) => runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...changes });
  const stored = () => world.state.list('cluster')[0]!;
  await set({ enabled_data_collectors: { lv: false }, data_collector_interval: { 'cpu-avg-load': 30e6 } });
  await set({ enabled_data_collectors: { diskstats: false } });
  assert.deepEqual(stored().enabled_data_collectors, { lv: false, diskstats: false });
  assert.deepEqual(stored().data_collector_interval, { 'cpu-avg-load': 30e6 });
  await set({
    enabled_data_collectors: { lv: true, diskstats: true },
    data_collector_interval: { 'cpu-avg-load': 5e6 },
  });
  assert.deepEqual(
    [stored().enabled_data_collectors, stored().data_collector_interval],
    [undefined, undefined],
  );
  for (const wrong of [{ enabled_data_collectors: { other: false } }, { data_collector_interval: { lv: 0 } }])
    assert.match(String(await set(wrong)), /for any of cpu-avg-load/);
  engine.stop();
});

test('cluster verify links the guests of a dead host to that host', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  for (const name of ['a', 'b']) world.addInstance(name);
  world.apply({ type: 'node-health', time: 1, uuid: 'node-1', health: 'lost', reason: 'silent', if_boot: 1 });
  const [good, findings] = await runOp(world, { OP_ID: 'OP_CLUSTER_VERIFY', skip_checks: ['nplusone_mem'] });
  assert.equal(good, false);
  assert.deepEqual(
    findings.map(([, code, , name, , cause]) => [code, name, cause]),
    [
      ['ENODERPC', 'n1', undefined],
      ['EINSTANCEBADNODE', 'a', 0],
      ['EINSTANCEBADNODE', 'b', 0],
    ],
  );
  engine.stop();
});
