import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createInspector } from './inspection.ts';

const healthy = { orphan_files: [], missing_disks: [], free_mib: {} };
const setup = { hypervisors: {}, state_hash_at: { index: 1, hash: '' } };

function createRig() {
  const rig = { now_ms: 0, takes_ms: 0, runs: 0, changes: 0, found: healthy };
  const inspector = createInspector({
    env: { now_ms: () => rig.now_ms, wall_s: () => rig.now_ms / 1000 },
    setup: async () => setup,
    async storage() {
      rig.runs += 1;
      rig.now_ms += rig.takes_ms;
      if (rig.found instanceof Error) throw rig.found;
      return rig.found;
    },
    changed: () => void rig.changes++,
  });
  async function run(times = 1) {
    for (let at = 0; at < times; at++) {
      rig.now_ms += inspector.every_ms;
      await inspector.run(false);
    }
  }
  return { rig, inspector, run, orphans: () => inspector.result().storage?.orphan_files };
}

test('a fault is reported only if it is still there in a second run, five seconds later', async () => {
  const { rig, inspector, run, orphans } = createRig();
  await run(2);
  rig.found = { ...healthy, orphan_files: ['/x'] };
  await run();
  assert.deepEqual([orphans(), inspector.every_ms], [[], 5_000]);
  rig.found = healthy;
  await run();
  assert.deepEqual([orphans(), inspector.every_ms], [[], 20_000]);
  rig.found = { ...healthy, orphan_files: ['/x'] };
  await run(2);
  assert.deepEqual(orphans(), ['/x']);
});

test('a costly inspection runs less often, but one slow run does not delay the next', async () => {
  const { rig, run } = createRig();
  await run(3);
  rig.takes_ms = 30_000;
  await run();
  rig.takes_ms = 2_000;
  await run(2);
  assert.equal(rig.runs, 6);
  await run(10);
  assert.equal(rig.runs, 8);
});

test('an inspection that fails leaves no result, and that of cluster verify counts at once', async () => {
  const { rig, inspector, run, orphans } = createRig();
  await run(2);
  rig.found = new Error('no answer');
  await assert.rejects(run(), /no answer/);
  assert.equal(orphans(), undefined);
  const before = rig.changes;
  inspector.note({ ...healthy, orphan_files: Array.from({ length: 100 }, String) }, setup);
  assert.deepEqual([orphans().length, rig.changes], [32, before + 1]);
});

test('storage that failed is found to work again within 15 s, however long its failure took', async () => {
  const { rig, inspector, run } = createRig();
  Object.assign(rig, { takes_ms: 30_000, found: { ...healthy, storage: { '/d': { problem: {} } } } });
  await run(6);
  Object.assign(rig, { takes_ms: 0, found: healthy });
  const repaired_ms = rig.now_ms;
  while (inspector.result().storage.storage) await run();
  assert.ok(rig.now_ms - repaired_ms <= 15_000, `${rig.now_ms - repaired_ms}`);
});
