/**
 * Tests that each of Ganeti's parameters for creating, renaming and starting instances either takes effect or
 * is reported with a reason.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_beparams } from '../../../config/defaults.ts';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

type Dict = Readonly<Record<string, unknown>>;

function setUp() {
  const world = createFakeWorld();
  lead(world, 1);
  const run = async (op: string, instance_name: string, more: Dict = {}) =>
    String(await runOp(world, { OP_ID: `OP_${op}`, instance_name, ...more }));
  const usual = { mode: 'create', disk_template: 'file', disks: [{ size: 128 }], nics: [{}], start: false };
  return {
    world,
    run,
    create: (name: string, more: Dict = {}) =>
      run('INSTANCE_CREATE', name, { ...usual, os_type: 'noop', pnode: 'n1', ...more }),
    instance: (name: string) => world.state.list('instances').find((each) => each.name === name)!,
    asked: (verb: string) => world.calls.filter((call) => call.verb === verb).map(({ args }) => args as Dict),
  };
}

test('names are looked up, and their addresses tried, where that is asked for', async () => {
  const { world, run, create } = setUp();
  assert.match(
    await create('unknown', { name_check: true, dry_run: true }),
    /cannot resolve the name unknown/,
  );
  assert.match(
    await create('alias', { name_check: true }),
    /resolves to a different host, other.example.org/,
  );
  assert.match(await create('taken', { ip_check: true }), /192.0.2.77 of taken is already in use/);
  assert.equal(world.state.count('instances'), 0);
  assert.equal(await create('unknown'), 'n1');
  assert.equal(await create('web', { name_check: true, ip_check: true }), 'n1');
  assert.match(await run('INSTANCE_RENAME', 'web', { new_name: 'taken', ip_check: true }), /in use/);
  assert.equal(await run('INSTANCE_RENAME', 'web', { new_name: 'taken', name_check: true }), 'taken');
});

test('disks are in the sub-directory, later ones too', async () => {
  const { world, run, create } = setUp();
  await create('web', { file_storage_dir: 'ssd' });
  await run('INSTANCE_SET_PARAMS', 'web', { disks: [['add', -1, { size: 128 }]] });
  await run('INSTANCE_SET_PARAMS', 'web', { disk_template: 'sharedfile' });
  const base = world.state.list('cluster')[0]!.shared_file_storage_dir;
  const places = world.state
    .list('disks')
    .map(({ logical_id, uuid }) => String(logical_id[1]).replace(uuid, ''));
  assert.deepEqual(places, [`${base}/ssd/web/`, `${base}/ssd/web/`]);
});

test('a forced variant is not asked for, unless it is no name', async () => {
  const { run, create, asked } = setUp();
  await create('web', { os_type: 'noop+a', force_variant: true });
  await run('INSTANCE_REINSTALL', 'web', { force_variant: true });
  await run('INSTANCE_REINSTALL', 'web');
  for (const os_name of ['noop+b', 'noop+../b'])
    await run('INSTANCE_SET_PARAMS', 'web', { os_name, force_variant: true });
  assert.deepEqual(
    asked('node.check').map(({ os }) => os),
    ['noop', 'noop', 'noop+a', 'noop', 'noop+../b'],
  );
  assert.deepEqual(
    asked('os.create').map(({ force_variant }) => force_variant),
    [true, true, undefined],
  );
});

test('an import takes larger and more disks, no NICs, and the defaults of the cluster', async () => {
  const { run, create, instance, asked } = setUp();
  await create('web', { beparams: { vcpus: default_beparams.vcpus, maxmem: 300 } });
  await run('BACKUP_EXPORT', 'web', { target_node: 'n2' });
  const from = { mode: 'import', src_node: 'n2', src_path: 'web', nics: [] };
  assert.match(await create('copy', { ...from, disks: [{ size: 64 }] }), /the backup needs at least 128 MiB/);
  await create('copy', {
    ...from,
    disks: [{ size: 256 }, { size: 64 }],
    skein_no_nics: true,
    identify_defaults: true,
  });
  const { disks, nics, beparams } = instance('copy');
  assert.deepEqual([disks.length, nics, beparams], [2, [], { maxmem: 300 }]);
  assert.deepEqual(
    asked('backup.restore').map(({ image_mib }) => image_mib),
    [128],
  );
});

test('one start may take less than the instance has, never more', async () => {
  const { run, create, instance, asked } = setUp();
  await create('web', { beparams: { maxmem: 300 } });
  assert.match(await run('INSTANCE_STARTUP', 'web', { beparams: { memory: 301 } }), /allows at most 300/);
  assert.equal(instance('web').admin_state, 'down');
  await run('INSTANCE_STARTUP', 'web', { beparams: { memory: 200 } });
  assert.deepEqual(asked('instance.start')[0]!.beparams, { maxmem: 200, minmem: 200 });
  assert.deepEqual(instance('web').beparams, { maxmem: 300 });
});

test('the memory of a guest that runs is set between minmem and maxmem, and is no configuration', async () => {
  const { run, create, instance, asked } = setUp();
  const beparams = { minmem: 200, maxmem: 300 };
  await create('web', { beparams });
  const set = (runtime_mem: number) => run('INSTANCE_SET_PARAMS', 'web', { runtime_mem });
  assert.match(await set(250), /web is down/);
  await run('INSTANCE_STARTUP', 'web');
  for (const beyond of [199, 301])
    assert.match(await set(beyond), /from minmem \(200 MiB\) to maxmem \(300 MiB\)/);
  await run('INSTANCE_SET_PARAMS', 'web', { runtime_mem: 250, dry_run: true });
  assert.equal(await set(200), 'runtime_memory,200');
  const force = (runtime_mem: number) => run('INSTANCE_SET_PARAMS', 'web', { runtime_mem, force: true });
  assert.match(await force(301), /to maxmem \(300 MiB\)/);
  await force(199);
  assert.deepEqual(
    asked('instance.balloon').map(({ memory_mib }) => memory_mib),
    [200, 199],
  );
  assert.deepEqual(instance('web').beparams, beparams);
});

test('without the sandbox, a QEMU that changes its user is for file disks only, whichever way it would come to others', async () => {
  const { world, run, create } = setUp();
  const cluster = async (more: Dict) =>
    String(await runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...more }));
  await cluster({ enabled_hypervisors: ['kvm', 'fake'] });
  const hvparams = { security_model: 'user', security_domain: 'nobody', sandbox: false };
  const shared = { disk_template: 'sharedfile' };
  assert.equal(await create('own', { hvparams }), 'n1');
  assert.equal(await create('web', { ...shared, hvparams: { sandbox: false } }), 'n1');
  for (const said of [
    await create('db', { ...shared, hvparams }),
    await run('INSTANCE_SET_PARAMS', 'own', shared),
    await run('INSTANCE_SET_PARAMS', 'web', { hvparams }),
    await run('INSTANCE_STARTUP', 'web', { hvparams }),
    await cluster({ hvparams: { kvm: hvparams } }),
  ])
    assert.match(said, /requires disk template file, not sharedfile/);
});

test('the cleanup of a failover moves nothing', async () => {
  const { world, run, instance } = setUp();
  world.addInstance('web');
  assert.equal(await run('INSTANCE_FAILOVER', 'web', { cleanup: true }), 'null');
  assert.equal(instance('web').owner.node, node_uuid(1));
});

test('a second copy goes to another group by its policy, unless that is to be ignored', async () => {
  const { world, run } = setUp();
  world.addInstance('web', { template: 'mirror' });
  await runOp(world, { OP_ID: 'OP_GROUP_ADD', group_name: 'other', ipolicy: { 'disk-templates': ['file'] } });
  await runOp(world, { OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'other', nodes: ['n3'] });
  const to = { mode: 'replace_new_secondary', remote_node: 'n3' };
  assert.match(await run('INSTANCE_REPLACE_DISKS', 'web', to), /mirror is not allowed in group other/);
  assert.equal(await run('INSTANCE_REPLACE_DISKS', 'web', { ...to, ignore_ipolicy: true }), 'null');
});

test('a conversion puts disks into another sub-directory', async () => {
  const { world, run, create } = setUp();
  await create('web', { file_storage_dir: 'ssd' });
  await run('INSTANCE_SET_PARAMS', 'web', { disk_template: 'sharedfile', file_storage_dir: 'slow' });
  assert.match(String(world.state.list('disks')[0]?.logical_id[1]), /shared\/slow\/web/);
});

test('a new primary has the data, and a new epoch on evidence, whatever is forced', async () => {
  const { world, run, instance } = setUp();
  const give = (name: string, pnode = 'n3') => run('INSTANCE_SET_PARAMS', name, { pnode, force: true });
  const last = (name: string) =>
    instance(name)
      .owner_log.map(({ node, epoch, evidence }) => [node, epoch, evidence.kind])
      .at(-1);
  world.addInstance('up');
  for (const template of ['file', 'mirror', 'sharedfile'])
    world.addInstance(template, { template, up: false });
  world.nodes.get(node_uuid(1))!.guests.set('sharedfile', 1);
  assert.match(await give('up'), /is running/);
  assert.match(await give('sharedfile'), /is still running on node n1/);
  assert.match(await give('file'), /instance move -n n3 file/);
  assert.match(await give('mirror'), /cannot move to node n3/);
  assert.equal(await give('mirror', 'n2'), 'pnode,n2');
  assert.deepEqual(last('mirror'), [node_uuid(2), 2, 'stopped']);
  world.evidence.set(node_uuid(1), { kind: 'power', text: 'off' });
  assert.equal(await give('sharedfile'), 'pnode,n3');
  assert.deepEqual(last('sharedfile'), [node_uuid(3), 2, 'power']);
});

test('its node is asked whether the OS takes the parameters that are set, and all of them for another OS', async () => {
  const { run, create, asked } = setUp();
  await create('web', { osparams: { old: 'a' } });
  const checked = async (more: Dict) => {
    const before = asked('node.check').length;
    await run('INSTANCE_SET_PARAMS', 'web', more);
    return asked('node.check')
      .slice(before)
      .map(({ os, os_parameters }) => `${os}:${os_parameters}`);
  };
  assert.deepEqual(await checked({ osparams: { a: '1' }, osparams_private: { b: '2' } }), ['noop:a,b']);
  assert.deepEqual(await checked({ osparams: { a: null } }), []);
  assert.deepEqual(await checked({ osparams: { c: '1' }, force: true }), []);
  assert.deepEqual(await checked({ os_name: 'other' }), ['other:old,c,b']);
});

test('new instances get the sandbox from feature level 3, and older ones stay as they are', async () => {
  const { world, run, create, instance } = setUp();
  await runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_hypervisors: ['kvm', 'fake'] });
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } });
  await create('old', {});
  world.apply({ type: 'cluster-set', time: 2, changes: { feature_level: 3 } });
  await create('new', {});
  await runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', hvparams: { kvm: { sandbox: false } } });
  await create('declined', {});
  const own = ['old', 'new', 'declined'].map((name) => instance(name).hvparams);
  assert.deepEqual(own, [
    {},
    { sandbox: true, virtio_net_vlan_filter: false },
    { virtio_net_vlan_filter: false },
  ]);
  const said = await run('INSTANCE_SET_PARAMS', 'new', { hvparams: { kvm_extra: '-cdrom /a.iso' } });
  assert.match(said, /sandbox=true is not possible, because "-cdrom \/a.iso" in kvm_extra/);
});

test('new instances get pvpanic from level 6; a downgrade removes it, but waits for a watchdog', async () => {
  const { world, run, create, instance } = setUp();
  const setLevel = (feature_level: number) =>
    world.apply({ type: 'cluster-set', time: 1, changes: { feature_level } });
  await runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_hypervisors: ['kvm', 'fake'] });
  setLevel(5);
  await create('old', {});
  setLevel(6);
  await create('new', { hvparams: { watchdog: true } });
  await create('declined', { hvparams: { pvpanic: false } });
  const panics = () => ['old', 'new', 'declined'].map((name) => instance(name).hvparams['pvpanic']);
  assert.deepEqual(panics(), [undefined, true, false]);
  assert.throws(() => setLevel(5), /hypervisor parameter watchdog/);
  await run('INSTANCE_SET_PARAMS', 'new', { hvparams: { watchdog: 'default' } });
  setLevel(5);
  assert.deepEqual(panics(), [undefined, undefined, undefined]);
});
