import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobKey } from '../../../config/keys.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { create, web } from '../../testing/scenario.ts';

const subject = { instance_name: 'web' };
const creation = { ...create, start: false, no_install: true, skein_disk_images: [] };
const removal = { OP_ID: 'OP_INSTANCE_REMOVE', ...subject };
const start = { OP_ID: 'OP_INSTANCE_STARTUP', ...subject };
const stop = { OP_ID: 'OP_INSTANCE_SHUTDOWN', ...subject };

for (const [what, between, skein_if_unused, refusal] of [
  ['removes an unused instance', [], true, null],
  ['removes a test copy that has run', [start], false, null],
  ['keeps an instance that has run', [start, stop], true, /may have been used/],
  [
    'keeps an instance that was started without a record',
    [{ ...start, no_remember: true }],
    true,
    /may have been used/,
  ],
  ['keeps another instance with the same name', [removal, creation], false, /job 1 is not known to have/],
] as const)
  test(`the rollback of a creation ${what}`, async (t) => {
    const world = createFakeWorld();
    t.after(lead(world, 1).stop);
    for (const op of [creation, ...between]) {
      await runOp(world, op);
      world.advance(2_000);
    }
    const result = await runOp(world, { ...removal, skein_if_created_by: 1, skein_if_unused });
    assert.match(String(result), refusal ?? /^null$/);
    assert.equal(web(world) === undefined, refusal === null);
  });

test('the rollback of a creation keeps a namesake that was created at the same time of day', async (t) => {
  const world = createFakeWorld();
  t.after(lead(world, 1).stop);
  for (const op of [creation, removal, creation]) await runOp(world, op);
  assert.equal(web(world)!.ctime, world.state.get('jobs', jobKey(1))!.end_timestamp);
  assert.match(String(await runOp(world, { ...removal, skein_if_created_by: 1 })), /job 1 is not known/);
});

test('the rollback of a creation keeps an instance if a later job has been archived', async (t) => {
  const world = createFakeWorld();
  t.after(lead(world, 1).stop);
  for (const op of [creation, { ...start, no_remember: true }]) await runOp(world, op);
  world.apply({ type: 'job-archive', time: 1, jobs: [2] });
  const result = await runOp(world, { ...removal, skein_if_created_by: 1, skein_if_unused: true });
  assert.match(String(result), /may have been used/);
});

for (const [what, between, even] of [
  ['are recorded as identical', [], true],
  ['are compared again if the guest has run', [start, stop], undefined],
] as const)
  test(`the synchronized replicas of an import ${what}`, async (t) => {
    const world = createFakeWorld();
    t.after(lead(world, 1).stop);
    const mirrored = { ...creation, disk_template: 'mirror', snode: 'n3', wait_for_sync: false };
    for (const op of [mirrored, ...between]) await runOp(world, op);
    const { uuid, owner } = web(world)!;
    for (const { uuid: disk, mirror } of world.state.list('disks'))
      world.apply({
        type: 'mirror-in-sync',
        time: 1,
        uuid,
        if_epoch: owner.epoch,
        disk,
        if_disk_epoch: mirror!.epoch,
      });
    assert.equal(
      await runOp(world, { OP_ID: 'OP_INSTANCE_AWAIT_SYNC', ...subject, skein_created_by: 1 }),
      null,
    );
    assert.deepEqual(
      world.state.list('disks').map(({ mirror }) => mirror!.even),
      [even, even],
    );
  });
