import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { gridOf, Histories, mergeSeries } from './history.ts';
import { readHistoryFile, writeHistoryFile } from './history-file.ts';
import { meanLoads, ownLoadParts } from './measured-load.ts';

const start_s = 1_800_000_000;

/** One sample every 15 seconds, the first 15 seconds after `from_s`. */
function filled(
  values: readonly (number | null)[],
  from_s = start_s,
  histories = new Histories(),
): Histories {
  for (const [at, cpu_cores] of values.entries())
    histories.add('u1', ['cpu_cores'], from_s + 15 * (at + 1), { cpu_cores });
  return histories;
}

const read = (histories: Histories, seconds: number, now_s: number) =>
  histories.read('u1', gridOf(seconds, now_s))?.['cpu_cores'];

test('the last hour has every sample, and a longer time has the mean of two minutes', () => {
  const histories = filled([...Array(7).fill(1), null, 2, 4]);
  assert.deepEqual(read(histories, 60, start_s + 155), [1, null, 2, 4]);
  assert.deepEqual(read(histories, 7_200, start_s + 155)?.slice(-3), [null, 1, 3]);
});

test('an old value does not reappear when the ring comes round', () => {
  const histories = filled([7]);
  assert.equal(read(histories, 3_600, start_s + 3_605)?.[0], 7);
  assert.deepEqual(new Set(read(histories, 3_600, start_s + 3_700)), new Set([null]));
});

test('a guest that left a day ago is forgotten, and so are the earliest of too many', () => {
  const [aged, crowded] = [filled([1]), filled([1])];
  aged.add('u2', ['cpu_cores'], start_s + 86_420, {});
  for (let nth = 0; nth < 1_000; nth++) crowded.add(`other${nth}`, ['cpu_cores'], start_s + 20, {});
  assert.deepEqual(aged.since(0), ['u2']);
  assert.deepEqual([crowded.since(0).length, crowded.since(0)[0]], [1_000, 'other0']);
});

test('the history and the load of a migrated guest are joined from both nodes', () => {
  const nodes = [filled([4], start_s + 45), filled([1, 1, 1, 0])];
  const parts = nodes.map((histories) => histories.read('u1', gridOf(60, start_s + 65))!);
  assert.deepEqual(mergeSeries(['cpu_cores'], 4, parts), { cpu_cores: [1, 1, 1, 4] });
  assert.equal(
    meanLoads(nodes.flatMap((histories) => ownLoadParts(histories, start_s + 65))).get('u1'),
    7 / 5,
  );
});

test('the history survives a restart, and a damaged file is ignored', async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'history-'));
  t.after(() => rm(dir, { recursive: true }));
  const path = join(dir, 'history');
  await writeHistoryFile(path, filled([1, 2]).save());
  const restarted = new Histories();
  restarted.load(await readHistoryFile(path));
  assert.deepEqual(read(filled([3], start_s + 30, restarted), 45, start_s + 50), [1, 2, 3]);
  const bytes = await readFile(path);
  for (const damaged of [Buffer.alloc(0), bytes.subarray(0, 500), Buffer.from(bytes).fill(1, 500, 510)]) {
    await writeFile(path, damaged);
    assert.deepEqual(await readHistoryFile(path), []);
  }
});

test('a step of the wall clock makes the history forget nobody', () => {
  let now_ms = 0;
  const histories = new Histories(() => now_ms);
  histories.add('u1', ['cpu_cores'], start_s, {});
  histories.add('u2', ['cpu_cores'], start_s + 400 * 86_400, {});
  assert.deepEqual(histories.since(0), ['u1', 'u2']);
  now_ms = 86_400_000;
  histories.add('u3', ['cpu_cores'], start_s, {});
  assert.deepEqual(histories.since(0), ['u3']);
});
