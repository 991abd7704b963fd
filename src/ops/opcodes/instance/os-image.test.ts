/**
 * Tests when an OS image is written to an instance's disks, which image is used, and which requests are
 * refused.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

const osparams = { 'os-image': '/srv/raw' };

function setUp() {
  const world = createFakeWorld();
  lead(world, 1);
  /**
   * Runs an opcode. Returns the images and `os.*` verbs that it applied to the disks, or its error message.
   */
  async function run(op: string, more: object): Promise<string> {
    const before = world.calls.length;
    const named = op.startsWith('INSTANCE') ? { instance_name: 'web' } : {};
    const result = await runOp(world, { OP_ID: `OP_${op}`, ...named, ...more });
    if (typeof result === 'string') return result;
    const calls = world.calls.slice(before).filter(({ verb }) => verb.startsWith('os.'));
    return calls.map(({ verb, args }) => (args as { image?: string }).image ?? verb).join();
  }
  const shape = { mode: 'create', disk_template: 'file', disks: [{ size: 128 }], nics: [], start: false };
  return { world, run, add: (more: object) => run('INSTANCE_CREATE', { ...shape, ...more }) };
}

test('a new instance has its image and nothing over it, and needs no OS definition', async () => {
  assert.equal(await setUp().add({ osparams, os_type: 'plain' }), '/srv/raw');
  assert.equal(await setUp().add({ osparams, os_type: 'plain', no_install: true }), '/srv/raw');
  const { add, run } = setUp();
  assert.equal(await add({ osparams, forthcoming: true }), '');
  assert.equal(await add({ commit: true }), '/srv/raw');
  const again = (image: string) => run('INSTANCE_REINSTALL', { osparams: { 'os-image': image } });
  assert.equal(await again('https://example.org/a?b=c'), 'https://example.org/a?b=c');
  assert.equal(await run('INSTANCE_REINSTALL', {}), '/srv/raw');
  assert.match(await again(''), /has no OS; /);
});

test('as in Ganeti: that of an OS definition is for its scripts, and a reinstallation does both', async () => {
  const { add, run } = setUp();
  await run('CLUSTER_SET_PARAMS', { osparams: { plain: osparams } });
  assert.equal(await add({ os_type: 'plain' }), 'os.create');
  assert.equal(await run('INSTANCE_REINSTALL', { osparams }), '/srv/raw,os.create');
});

test('the zeroing image may be a URL, unless the guest is in a chroot', async () => {
  const { world, run } = setUp();
  const hvparams = { kvm: { use_chroot: true } };
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['fake', 'kvm'], hvparams } });
  world.addInstance('web', { hypervisor: 'kvm' });
  assert.equal(await run('CLUSTER_SET_PARAMS', { zeroing_image: 'http://example.org/zero' }), '');
  const backup = { instance_name: 'web', target_node: 'n3', compress: 'gzip', zero_free_space: true };
  assert.match(await run('BACKUP_EXPORT', backup), /has use_chroot set, so \w+ must be a path/);
});

test('what is no image, or has no disk, is refused before a node is asked', async () => {
  const { world, add, run } = setUp();
  for (const image of [
    'images/raw',
    '/a/../b',
    'ftp://host/raw',
    'file:///raw',
    'http://ann:secret@host/raw',
    7,
  ]) {
    const wrong = { osparams: { 'os-image': image } };
    assert.match(await add(wrong), /os-image is .*: expected the name of an image/);
    assert.match(await run('INSTANCE_SET_PARAMS', wrong), /os-image is .*: expected the name of an image/);
  }
  assert.match(
    await add({ os_type: 'plain', osparams_secret: osparams }),
    /cannot be a private or secret OS parameter/,
  );
  assert.match(await add({ osparams, disk_template: 'diskless', disks: [] }), /has no disk to write/);
  assert.deepEqual(world.calls, []);
});

test('the job warns of OS parameters that no script reads', async () => {
  const logOf = async (given: object) => {
    const { world, add } = setUp();
    assert.equal(await add({ osparams: given }), '/srv/raw');
    return JSON.stringify(world.state.list('jobs').map(({ ops }) => ops.map(({ log }) => log)));
  };
  assert.match(await logOf({ ...osparams, 'ssh-key': 'abc' }), /had no effect, .*: ssh-key"/);
  assert.doesNotMatch(await logOf(osparams), /had no effect/);
});
