import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';

const enabled = { 'cloud-init': 'yes' };

async function setUp() {
  const world = createFakeWorld();
  lead(world, 1);
  /** Resolves to the job's status, log and result as one text. */
  const run = async (op: string, more: object) => {
    const [id] = world.submit([{ OP_ID: `OP_${op}`, ...more }]);
    await settle(world, () => ended(world, id!));
    const { status, log, result } = world.job(id!).ops[0]!;
    return `${status} ${JSON.stringify([log, result])}`;
  };
  await run('CLUSTER_SET_PARAMS', { enabled_hypervisors: ['kvm', 'fake'] });
  const shape = {
    mode: 'create',
    disk_template: 'file',
    disks: [{ size: 128 }],
    nics: [{}],
    no_install: true,
    start: false,
  };
  const add = (instance_name: string, more = {}) =>
    run('INSTANCE_CREATE', { instance_name, ...shape, osparams: enabled, ...more });
  const modify = (more: object) => run('INSTANCE_SET_PARAMS', { instance_name: 'web', ...more });
  return { world, run, add, modify };
}

test('a new instance is told of each setting that will not reach its guest', async () => {
  const { add } = await setUp();
  const dns = { 'cloud-init-dns': '192.0.2.53' };
  assert.match(await add('a', { nics: [{ ip: '192.0.2.5' }] }), /no prefix length/);
  assert.match(await add('b', { nics: [{ ip: '192.0.2.6', mode: 'user' }] }), /QEMU assigns/);
  assert.match(await add('c', { osparams: dns }), /no effect without -O cloud-init=yes/);
  assert.match(await add('d', { osparams: { ...enabled, ...dns }, nics: [] }), /has no NIC/);
  assert.match(await add('e', { osparams: { ...enabled, ...dns } }), /without netplan/);
  assert.match(await add('f'), /^success(?!.*warning)/);
});

test('a change says when it reaches the guest', async () => {
  const { run, add, modify } = await setUp();
  await add('web', { osparams: { ...enabled, 'os-image': '/a.raw' } });
  const keys = { osparams: { 'cloud-init-ssh-keys': 'k' } };
  assert.match(await modify({ osparams: { 'cloud-init-dns': '192.0.2.53' } }), /at the next start/);
  assert.match(await modify(keys), /only at the first boot/);
  assert.match(await run('INSTANCE_REINSTALL', { instance_name: 'web', ...keys }), /stores no OS parameters/);
  await modify({ osparams: { 'cloud-init-network': 'default' } });
  assert.match(await modify({ nics: [['add', -1, {}]] }), /change it in the guest/);
  assert.match(await modify({ osparams: { 'cloud-init-network': 'every-boot' } }), /second start/);
});

test('a clone without cloud-init is warned of its DHCP identity', async () => {
  const { run, add } = await setUp();
  await add('web', { osparams: {} });
  assert.match(await run('INSTANCE_CLONE', { instance_name: 'web', new_name: 'copy' }), /machine-id/);
});

test('long keys, binary user data and the network settings need feature level 4', async () => {
  const { world, add, modify } = await setUp();
  const lower = () => world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 3 } });
  const keys = { osparams: { 'cloud-init-ssh-keys': 'k'.repeat(20 * 750) } };
  await add('web');
  assert.match(await modify({ osparams: { other: 'k'.repeat(5_000) }, force: true }), /^error/);
  assert.match(await modify(keys), /^success/);
  assert.throws(lower, /SSH keys/);
  await modify({ osparams: { 'cloud-init-ssh-keys': 'default' } });
  lower();
  assert.deepEqual(world.state.list('instances')[0]!.osparams, enabled);
  const binary = { osparams_private: { 'cloud-init-user-data-base64': 'sealed' } };
  for (const change of [keys, binary, { osparams: { 'cloud-init-network': 'every-boot' } }])
    assert.match(await modify(change), /needs feature level 4/);
});

test('a clone with cloud-init is warned of its DHCP identity only if it shares a DHCP server', async () => {
  const { run, add } = await setUp();
  const clone = (name: string) => run('INSTANCE_CLONE', { instance_name: name, new_name: `${name}2` });
  await add('web');
  assert.match(await clone('web'), /^success.*systemd-networkd without netplan.*machine-id/);
  await add('db', { nics: [{ mode: 'user' }] });
  assert.match(await clone('db'), /^success(?!.*machine-id)/);
});

test('a guest that gets its address from the DHCP of its network needs no warning', async () => {
  const { run, add } = await setUp();
  await run('NETWORK_ADD', { network_name: 'lan', network: '192.0.2.0/24' });
  const link = { network_mode: 'bridged', network_link: 'br0' };
  await run('NETWORK_CONNECT', { network_name: 'lan', group_name: 'default', ...link });
  const guest = { osparams: { 'os-image': '/a.raw' }, nics: [{ network: 'lan', ip: 'pool' }] };
  assert.match(await add('a', guest), /not told its IP addresses/);
  await run('NETWORK_SET_PARAMS', { network_name: 'lan', skein_dhcp: true });
  assert.match(await add('b', guest), /^success(?!.*not told)/);
});
