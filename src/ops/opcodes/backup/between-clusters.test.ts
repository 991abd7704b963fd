/**
 * Tests which cluster keeps an instance if its move between two clusters fails. Leader failures are tested in
 * ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, type FakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';
import type { VerbName } from '../../verbs/node-verbs.ts';
import { instanceCreate } from '../instance/create/instance-create.ts';

const sending = {
  OP_ID: 'OP_BACKUP_EXPORT',
  instance_name: 'web',
  mode: 'remote',
  remove_instance: true,
  x509_key_name: ['key', 'd', 's'],
  destination_x509_ca: 'cert',
  target_node: [['h', 1, 'm', 'd', 's']],
};
const arriving = {
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'web',
  mode: 'remote-import',
  pnode: 'n1',
  disk_template: 'file',
  disks: [{ size: 64 }],
  nics: [],
  source_instance_name: 'web',
  source_handshake: [0, 'd', 's'],
  source_x509_ca: 'cert',
};

async function run(op: typeof sending | typeof arriving, failing: VerbName): Promise<FakeWorld> {
  const world = createFakeWorld();
  if (op === sending) world.addInstance('web', { template: 'file' });
  const engine = lead(world, 1, {
    call({ verb }) {
      if (verb === failing) throw new NodeCallError('failed', 'as told');
    },
  });
  assert.match(String(await runOp(world, op)), /as told/);
  engine.stop();
  return world;
}

const running = (world: FakeWorld) => [...world.nodes.values()].some(({ guests }) => guests.has('web'));
const adminState = (world: FakeWorld) => world.state.list('instances')[0]?.admin_state;

test('a guest whose disks did not get there runs on', async () => {
  for (const failing of ['transfer.check', 'transfer.send'] as const) {
    const world = await run(sending, failing);
    assert.deepEqual([adminState(world), running(world)], ['up', true], failing);
  }
});

test('one whose disks are there never runs here again, even if it cannot be removed', async () => {
  const world = await run(sending, 'disk.remove');
  assert.deepEqual([adminState(world), running(world)], ['down', false]);
});

test('a NIC in a network may be told with all that it had there', () => {
  const told = {
    ip: '10.0.0.5',
    mac: 'aa:00:00:01:02:03',
    mode: 'bridged',
    link: 'br7',
    vlan: '',
    name: null,
  };
  const read = (nic: object) => instanceCreate.parse({ ...arriving, nics: [nic] }).nics[0]!;
  assert.deepEqual(read({ ...told, network: 'lan' }).nicparams, {});
  assert.equal(read({ ...told, network: null }).nicparams['link'], 'br7');
});

test('what did not arrive leaves nothing; what did stays, even if it cannot be started', async () => {
  for (const failing of ['transfer.listen', 'transfer.receive'] as const) {
    const world = await run(arriving, failing);
    assert.deepEqual([adminState(world), world.state.count('disks')], [undefined, 0], failing);
  }
  const world = await run(arriving, 'instance.start');
  assert.equal(adminState(world), 'up');
  assert.equal([...world.nodes.values()].flatMap(({ disks }) => [...disks]).length, 1);
});
