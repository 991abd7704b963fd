/** Each test compares a dry run with the real run that follows it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { createFakeWorld, type FakeWorld, type Hooks, node_uuid } from '../testing/fake-world.ts';
import { lead, runOp, settle } from '../testing/harness.ts';

function setUp(hooks: (world: FakeWorld) => Hooks = () => ({})): FakeWorld {
  const world = createFakeWorld();
  const changes = { enabled_disk_templates: ['sharedfile', 'file', 'mirror'] };
  world.apply({ type: 'cluster-set', time: 1, changes });
  lead(world, 1, hooks(world));
  return world;
}

async function dryRun(world: FakeWorld, op: OpInput): Promise<{ result: string; said: string[] }> {
  const objects = () => (['nodes', 'instances', 'disks'] as const).map((table) => world.state.list(table));
  const before = objects();
  const result = String(await runOp(world, { ...op, dry_run: true }));
  assert.deepEqual(objects(), before);
  const log = world.job(world.state.count('jobs')).ops[0]!.log.map(([, , , text]) => String(text));
  return { result, said: log.filter((text) => text.startsWith('would ')) };
}

const patterns = {
  migrate: /^would migrate instance (\S+) from node \S+ to node (n\d)/,
  stop: /^would (?:stop|restart) instance (\S+) on node (n\d)/,
  start: /^would (?:start|restart|stop(?=.* and restart it)) instance (\S+) .*on node (n\d)(?:,|$)/,
};
const verbs = { migrate: 'instance.arrive', stop: 'instance.stop', start: 'instance.start' };

/** Asserts that the real run migrates, stops and starts exactly the guests that the dry run has named. */
async function assertSamePlan(world: FakeWorld, op: OpInput): Promise<readonly string[]> {
  const { result, said } = await dryRun(world, op);
  assert.equal(result, 'null');
  const first = world.calls.length;
  await runOp(world, op);
  await settle(world, () => world.state.find('jobs', 'open').length === 0);
  for (const kind of ['migrate', 'stop', 'start'] as const) {
    const named = said.flatMap((text) => patterns[kind].exec(text)?.slice(1).join(' ') ?? []);
    const done = world.calls
      .slice(first)
      .filter(({ verb }) => verb === verbs[kind])
      .map(({ node, args }) => `${String(args['instance']).slice('inst-'.length)} n${node.at(-1)}`);
    assert.deepEqual(new Set(named), new Set(done), `${kind}: ${said.join('; ')}`);
  }
  assert.notEqual(said.length, 0);
  return said;
}

const drain = { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'primary-only', skein_drain: true };
const web = { instance_name: 'web' };

for (const op of [
  { ...drain, allow_restart: true },
  { OP_ID: 'OP_MAINTENANCE_RUN', nodes: ['n1'] },
  { OP_ID: 'OP_BALANCE_RUN', min_gain: 0, allow_restart: true },
  { OP_ID: 'OP_NODE_GO_DOWN', node_name: 'n1' },
  { OP_ID: 'OP_INSTANCE_MIGRATE', ...web },
  { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'box', allow_failover: true },
  { OP_ID: 'OP_INSTANCE_REBOOT', ...web, reboot_type: 'full' },
  { OP_ID: 'OP_INSTANCE_REMOVE', ...web },
  { OP_ID: 'OP_BACKUP_EXPORT', ...web, target_node: 'n2' },
])
  test(`the dry run of ${JSON.stringify(op)} names what happens to the guests`, async () => {
    const world = setUp();
    for (const name of ['web', 'db']) world.addInstance(name);
    world.addInstance('box', { hypervisor: 'lxc' });
    await assertSamePlan(world, op);
  });

test('the dry runs of a node migration, a drain and an undrain pass over a node that refuses', async () => {
  const world = setUp();
  world.addInstance('web');
  world.addInstance('local', { template: 'file', node: node_uuid(3) });
  world.nodes.get(node_uuid(2))!.problems = ['no bridge'];
  await assertSamePlan(world, drain);
  await assertSamePlan(world, { OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n1' });
  await assertSamePlan(world, { OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1' });
});

test('the dry run of a drain refuses a guest whose replicas differ, as the real run does', async () => {
  const world = setUp();
  world.addInstance('web', { template: 'mirror' });
  const if_epoch = world.state.get('disks', 'disk-web')!.mirror!.epoch;
  world.apply({ type: 'mirror-compared', time: 1, disk: 'disk-web', if_epoch, outcome: { differs_at: 0 } });
  const { result, said } = await dryRun(world, drain);
  assert.match(result, /web cannot be migrated: .*differ/);
  assert.deepEqual(said, []);
  assert.match(String(await runOp(world, drain)), /web cannot be migrated: .*differ/);
});

test('local disks need their space together', async () => {
  const world = setUp();
  for (const name of ['a', 'b']) world.addInstance(name, { template: 'file' });
  const said = await assertSamePlan(world, { ...drain, skein_local_disks: 'move', remote_node: 'n2' });
  assert.match(said.join('\n'), /delete the old copy of 1 disk \(128 MiB\) of instance a on node n1/);
  assert.match(said.at(-1)!, /^would need 256 MiB in storage pool \S+ on node n2$/);
});

test('local disks that fit only one at a time are refused', async () => {
  const world = setUp((made) => {
    const { live } = made.ports();
    return { live: (node) => ({ ...live(node)!, free_disk_mib: 200 }) };
  });
  for (const name of ['a', 'b']) world.addInstance(name, { template: 'file' });
  const { result } = await dryRun(world, { OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1', target_node: 'n2' });
  assert.match(result, /^the job for b would fail: .*n2/);
});

for (const [op, ...expected] of [
  [
    { OP_ID: 'OP_INSTANCE_SET_PARAMS', disk_template: 'file' },
    /convert the disks of instance web to file on node n1$/,
    /delete the old copy .* on node n1 and node n2$/,
    /need 128 MiB .* on node n1$/,
  ],
  [
    { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', mode: 'replace_new_secondary' },
    /create a secondary replica of instance web on node n3$/,
    /delete the old secondary replica of instance web on node n2 when/,
    /need 128 MiB .* on node n3$/,
  ],
  [
    { OP_ID: 'OP_INSTANCE_SET_PARAMS', disks: [['add', -1, { size: 256 }]] },
    /create 1 disk \(256 MiB\) for instance web on node n1 and node n2$/,
    /need 256 MiB .* on node n1$/,
    /need 256 MiB .* on node n2$/,
  ],
  [
    { OP_ID: 'OP_INSTANCE_REMOVE' },
    /delete instance web with its 1 disk \(128 MiB\) on node n1 and node n2$/,
  ],
  [{ OP_ID: 'OP_INSTANCE_REINSTALL' }, /overwrite the data of instance web/],
] as const)
  test(`the dry run of ${JSON.stringify(op)} names the deletions and the space`, async () => {
    const world = setUp();
    world.addInstance('web', { template: 'mirror', up: false });
    const { result, said } = await dryRun(world, { ...op, ...web });
    assert.equal(said.length, expected.length, `${result}: ${said.join('; ')}`);
    for (const [at, pattern] of expected.entries()) assert.match(said[at]!, pattern);
  });

test('the dry runs of a rollback and of removals name the snapshot', async () => {
  const world = setUp();
  world.addInstance('web', { template: 'file', up: false });
  const snapshot = { ...web, snapshot_name: 'monday' };
  await runOp(world, { OP_ID: 'OP_SNAPSHOT_CREATE', ...snapshot });
  for (const op of [
    { OP_ID: 'OP_SNAPSHOT_ROLLBACK', ...snapshot },
    { OP_ID: 'OP_SNAPSHOT_REMOVE', ...snapshot },
    { OP_ID: 'OP_INSTANCE_REMOVE', ...web },
  ])
    assert.match((await dryRun(world, op)).said.join(), /(overwrite|delete) .*snapshot monday/);
});
