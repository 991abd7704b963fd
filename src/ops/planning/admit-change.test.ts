import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { createFakeWorld, node_uuid } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';
import { create } from '../testing/scenario.ts';

const refused = /^error .*--admission refuse/;
const sized = (instance_name: string, memory: number): OpInput => ({
  OP_ID: 'OP_INSTANCE_SET_PARAMS',
  instance_name,
  beparams: { memory },
});
const start = { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' };

/** Two nodes with 4,096 MiB free. db runs on n2, and web is stopped on n1. */
function cluster(t: TestContext, web_mib?: number) {
  const world = createFakeWorld(2);
  world.addInstance('db', { node: node_uuid(2) });
  const uuid = world.addInstance('web', { up: false });
  if (web_mib)
    world.apply({
      type: 'instance-set',
      time: 1,
      uuid,
      if_epoch: null,
      changes: { beparams: { maxmem: web_mib, minmem: web_mib } },
    });
  world.apply({ type: 'cluster-set', time: 1, changes: { admission: 'refuse' } });
  const engine = lead(world, 1);
  t.after(() => engine.stop());
  return async (op: OpInput, parent?: string): Promise<string> => {
    const reason = parent
      ? ([
          [`gnt:opcode:${parent}`, '', 0],
          ['skein', '', 0],
        ] as const)
      : [];
    const id = world.submitWith({ reason }, op);
    await settle(world, () => ended(world, id));
    return `${world.job(id).status} ${JSON.stringify(world.job(id).ops[0]?.result)}`;
  };
}

test('a stopped guest cannot be started into the room that a failover needs', async (t) => {
  const run = cluster(t, 4_000);
  assert.match(await run(start), refused);
  assert.match(await run({ ...start, dry_run: true }), refused);
  assert.match(await run({ ...start, no_remember: true }), refused);
  assert.match(await run({ ...start, OP_ID: 'OP_INSTANCE_REBOOT', reboot_type: 'hard' }), refused);
  assert.match(await run(start, 'site_rehearse'), refused);
  assert.match(
    await run({ ...create, instance_name: 'new', pnode: 'n1', start: false, beparams: { memory: 4_000 } }),
    /^success/,
  );
  assert.match(await run({ ...start, instance_name: 'new' }), refused);
});

test('a repair, a promotion and a reboot pass, and so does growth in a group without redundancy', async (t) => {
  assert.match(await cluster(t, 4_000)({ ...start, skein_repair: true }), /^success/);
  const run = cluster(t, 4_000);
  assert.match(await run(start, 'site_start'), /^success/);
  assert.match(await run({ ...start, OP_ID: 'OP_INSTANCE_REBOOT', reboot_type: 'hard' }), /^success/);
  assert.match(await run(sized('db', 500)), /^success/);
});

test('growth is refused for a stopped guest, beyond the free memory of the node, and by default', async (t) => {
  const run = cluster(t);
  assert.match(await run(sized('web', 4_000)), refused);
  assert.match(await run({ ...sized('db', 5_000), force: true }), refused);
  assert.match(await run(start), /^success/);
  assert.match(await run({ OP_ID: 'OP_CLUSTER_SET_PARAMS', beparams: { memory: 3_000 } }), refused);
  assert.match(await run({ OP_ID: 'OP_CLUSTER_SET_PARAMS', beparams: { memory: 1_000 } }), /^success/);
});

test('two guests that grow at once do not both get the same room', async (t) => {
  const run = cluster(t);
  await run(start);
  const results = await Promise.all([run(sized('web', 3_000)), run(sized('db', 3_000))]);
  assert.equal(results.filter((text) => refused.test(text)).length, 1);
});
