import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { createFakeWorld, type FakeWorld, type Hooks, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const create = (more: Readonly<Record<string, unknown>> = {}): OpInput => ({
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'web',
  mode: 'create',
  disk_template: 'plain',
  pnode: 'n1',
  os_type: 'noop',
  nics: [],
  disks: [{ adopt: 'old' }],
  ignore_ipolicy: true,
  ...more,
});

function worldWithVolumes(): FakeWorld {
  const world = createFakeWorld();
  const changes = { enabled_disk_templates: ['plain', 'file', 'blockdev'], volume_group_name: 'xenvg' };
  world.apply({ type: 'cluster-set', time: 1, changes });
  for (const name of ['old', 'more']) world.nodes.get(node_uuid(1))!.disks.add(name);
  return world;
}

const volumesOf = (world: FakeWorld) => [...world.nodes.get(node_uuid(1))!.disks].sort();

async function run(world: FakeWorld, op: OpInput): Promise<string> {
  const engine = lead(world, world.state.count('jobs') + 1);
  const [id] = world.submit([op]);
  await settle(world, () => ended(world, id!));
  engine.stop();
  const { status, ops } = world.job(id!);
  return `${status} ${JSON.stringify(ops[0]!.result)}`;
}

test('a volume is adopted with its size, and nothing is installed on it', async () => {
  const world = worldWithVolumes();
  assert.match(await run(world, create()), /^success/);
  const modify = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', ignore_ipolicy: true };
  assert.match(await run(world, { ...modify, disks: [['add', -1, { adopt: 'more', size: 1 }]] }), /^success/);
  const disks = world.state.list('disks');
  assert.deepEqual(
    [disks.map(({ size }) => size), volumesOf(world)],
    [[1024, 1024], disks.map(({ uuid }) => uuid).sort()],
  );
  assert.deepEqual(
    world.calls.filter(({ verb }) => /^os\.|^disk\.(create|make)/.test(verb)),
    [],
  );
  const again = create({ instance_name: 'other', disks: [{ adopt: disks[0]!.logical_id[1] }] });
  assert.match(await run(world, again), /already belongs to instance web/);
});

test('requests that break the rules of adoption are refused', async () => {
  const cases: readonly (readonly [Readonly<Record<string, unknown>>, RegExp])[] = [
    [{ disks: [{ adopt: 'old' }, { size: 64 }] }, /either all disks adopt/],
    [{ disks: [{ adopt: 'old' }, { adopt: 'old' }] }, /adopt the same volume/],
    [{ disks: [{ adopt: true }] }, /adopt is true: expected/],
    [{ pnode: null }, /use -n NODE/],
    [{ mode: 'import', src_node: 'n1' }, /imported or forthcoming/],
    [{ forthcoming: true }, /imported or forthcoming/],
    [{ osparams: { 'os-image': '/srv/image' } }, /would overwrite/],
    [{ disk_template: 'file' }, /file cannot adopt a volume: expected plain or blockdev/],
    [{ disk_template: 'blockdev', disks: [{ size: 64 }] }, /can only adopt/],
  ];
  for (const [more, expected] of cases) assert.match(await run(worldWithVolumes(), create(more)), expected);
});

test('a failing start gives the volume back, at whichever call the leader dies', async () => {
  const failing: NonNullable<Hooks['call']> = ({ verb }) => {
    if (verb === 'instance.start') throw new NodeCallError('failed', 'the guest does not start');
  };
  for (let deadly = 1, died = true; died; deadly++) {
    const world = worldWithVolumes();
    let calls = 0;
    const first = lead(world, 1, {
      call: (call, count) => (++calls === deadly ? new Promise<void>(() => undefined) : failing(call, count)),
    });
    const [id] = world.submit([create()]);
    await settle(world, () => calls >= deadly || ended(world, id!));
    first.stop();
    died = !ended(world, id!);
    const second = lead(world, 2, { call: failing });
    await settle(world, () => ended(world, id!));
    second.stop();
    assert.match(JSON.stringify(world.job(id!).ops[0]!.result), /the guest does not start/);
    assert.deepEqual([world.state.count('instances'), volumesOf(world)], [0, ['more', 'old']]);
    assert.ok(world.calls.some(({ verb }) => verb === 'disk.adopt'));
    assert.ok(!world.calls.some(({ verb }) => verb === 'disk.remove' || verb === 'disk.discard'));
  }
});
