import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { create, web } from '../../testing/scenario.ts';

const subject = { instance_name: 'web' };
const creation = { ...create, start: false };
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
