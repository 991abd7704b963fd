/**
 * A job that begins after a host has died, but before anybody has noticed, must leave the surviving replica
 * in sync.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { argsHash } from '../../engine/args-hash.ts';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';

const ops = [
  ['GROW_DISK', { disk: 0, amount: 64, wait_for_sync: false }],
  ['REPLACE_DISKS', { mode: 'replace_on_secondary' }],
  ['REPLACE_DISKS', { mode: 'replace_on_primary' }],
  ['REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n3' }],
  ['REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n3', early_release: true }],
  ['SET_PARAMS', { disks: [['add', -1, { size: 64 }]], wait_for_sync: false }],
  ['SET_PARAMS', { disk_template: 'file' }],
  ['ACTIVATE_DISKS', {}],
  ['DEACTIVATE_DISKS', {}],
  ['RECREATE_DISKS', {}],
  ['VERIFY_DISKS', {}],
  ['REINSTALL', {}],
  ['RENAME', { new_name: 'www' }],
  ['STARTUP', {}],
  ['SHUTDOWN', {}],
  ['REBOOT', { reboot_type: 'hard' }],
  ['MIGRATE', {}],
  ['FAILOVER', {}],
];

/** The leader notices the death only when it calls that node. */
function deadHost(world, dead) {
  function ping(node) {
    if (node !== dead) return;
    world.nodes.get(dead).guests.clear();
    world.evidence.set(dead, { kind: 'power', text: 'off' });
  }
  return { ping, call: ({ node }) => ping(node) };
}

async function check(op, up, dead, survivor) {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up });
  lead(world, 1, deadHost(world, dead));
  const result = await runOp(world, op);
  const { disks, owner } = world.state.get('instances', 'inst-web');
  assert.doesNotMatch(String(result), /unknown|invalid/);
  for (const disk of disks) {
    const good = world.state.get('disks', disk).mirror?.in_sync ?? [owner.node];
    assert.ok(good.includes(survivor), `up=${up}: only ${good} has ${disk}; the result was ${result}`);
  }
}

for (const [verb, params] of ops)
  for (const [role, dead, survivor] of [
    ['primary', 1, 2],
    ['secondary', 2, 1],
  ])
    test(`${verb} ${JSON.stringify(params)} with a dead ${role} keeps the other replica`, async () => {
      const op = { OP_ID: `OP_INSTANCE_${verb}`, instance_name: 'web', ...params };
      for (const up of [true, false]) await check(op, up, node_uuid(dead), node_uuid(survivor));
    });

/**
 * Each row has an opcode, its parameters, the step that gives up a replica, and the node whose replica is
 * then the only one in sync.
 */
const changes = [
  ['GROW_DISK', { disk: 0, amount: 64, wait_for_sync: false }, 'grow', 1],
  ['REPLACE_DISKS', { mode: 'replace_on_secondary' }, 'without', 1],
  ['REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n3' }, 'second', 1],
  ['FAILOVER', {}, 'owner', 2],
];

const stepsIn = (command) => command.commands?.flatMap(stepsIn).concat(command.begin ?? []) ?? [];

function mirrorOf({ state }) {
  return state.get('disks', state.get('instances', 'inst-web').disks[0]).mirror;
}

/**
 * The leader and the node with the last replica die while the commit is proposed. Another leader resumes the
 * job.
 */
async function dieAtCommit([verb, params, commit, last], fate, hooks) {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up: verb !== 'FAILOVER' });
  world.apply({ type: 'node-hooks', time: 1, uuid: node_uuid(last), hooks });
  let has_died = false;
  const first = lead(world, 1, {
    proposal(command) {
      has_died ||= stepsIn(command).some(({ name }) => name === commit);
      return has_died ? fate : 'apply';
    },
  });
  const [job] = world.submit([{ OP_ID: `OP_INSTANCE_${verb}`, instance_name: 'web', ...params }]);
  await settle(world, () => has_died);
  await first.stop();
  assert.equal(
    world.state.list('steps').some(({ name }) => name === 'hooks'),
    hooks.length > 0,
  );
  lead(world, 2, deadHost(world, node_uuid(last)));
  await settle(world, () => ended(world, job));
  return { ...world.job(job).ops[0], in_sync: mirrorOf(world).in_sync };
}

for (const change of changes)
  for (const hooks of [[], ['disk-grow-pre', 'instance-failover-pre', 'mirrors-replace-pre']]) {
    const [verb, , commit] = change;
    const title = `${verb} ${hooks.length > 0 ? 'with' : 'without'} hooks`;

    test(`${title}: a new leader asks again before the commit "${commit}"`, async () => {
      const { result, in_sync } = await dieAtCommit(change, 'lose', hooks);
      assert.deepEqual(in_sync, [node_uuid(1), node_uuid(2)]);
      const refusal = title.startsWith('FAILOVER')
        ? /would leave only one replica in sync/
        : /the replica of web on node n2 is kept, because disk\/0 of web on node n1 cannot be checked/;
      assert.match(String(result), refusal);
    });

    test(`${title}: a new leader does not ask after the commit "${commit}"`, async () => {
      const { status, result } = await dieAtCommit(change, 'apply-then-lose', hooks);
      assert.equal(status, 'success', String(result));
    });
  }

test('a failover notices a target that dies while the source is found to be down', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up: false });
  lead(world, 1, {
    call({ verb }) {
      if (verb !== 'instance.stop') return;
      for (const n of [1, 2]) world.evidence.set(node_uuid(n), { kind: 'power', text: 'off' });
    },
  });
  const result = await runOp(world, { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web' });
  assert.match(String(result), /would leave only one replica in sync/);
});

test('a shutdown on a dead primary records the step that an older leader replays', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up: true });
  lead(world, 1, deadHost(world, node_uuid(1)));
  await runOp(world, { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' });
  const { args, args_hash } = world.proposals.flatMap(stepsIn).find(({ name }) => name === 'end');
  const commands = args.commands.filter(({ type }) => type === 'instance-owner');
  assert.equal(args_hash, argsHash('commit', '', { commands }));
  assert.equal(mirrorOf(world).in_sync.length, 2);
});

test('a job can be canceled while it waits for the answer', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up: true });
  let is_asked = false;
  lead(world, 1, {
    async ping(_node, signal) {
      is_asked = true;
      await once(signal, 'abort');
    },
  });
  const [job] = world.submit([{ OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'web', disk: 0, amount: 64 }]);
  await settle(world, () => is_asked);
  world.apply({ type: 'job-cancel', time: 1, job });
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'canceled');
});
