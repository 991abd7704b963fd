import assert from 'node:assert/strict';
import { appendFileSync, existsSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { createLogWriter, readLog } from './log-file.ts';

const dir = mkdtempSync(join(tmpdir(), 'skein-log-'));
after(() => rmSync(dir, { recursive: true }));

test('a follower misses no line when the log is rotated, and never gets half a line', async () => {
  const path = join(dir, 'follow.log');
  writeFileSync(path, 'a\nb\nc\nhal');
  const first = await readLog(path, null, 2);
  assert.deepEqual(first.lines, ['b', 'c']);
  appendFileSync(path, 'f\n');
  renameSync(path, `${path}.1`);
  writeFileSync(path, 'new\n');
  const second = await readLog(path, first.cursor, 0);
  const third = await readLog(path, second.cursor, 0);
  assert.deepEqual([second.lines, third.lines], [['half'], ['new']]);
  assert.deepEqual((await readLog(path, third.cursor, 0)).lines, []);
  assert.deepEqual((await readLog(path, null, 2)).lines, ['half', 'new']);
});

test('the writer rotates a full file', { timeout: 30_000 }, async () => {
  const path = join(dir, 'rotate.log');
  const append = createLogWriter(path, 10);
  append('the first line');
  append('the second');
  while ((await readLog(path, null, 5)).lines.length < 2) await setImmediate();
  assert.ok(existsSync(`${path}.1`));
  assert.deepEqual((await readLog(path, null, 5)).lines, ['the first line', 'the second']);
});
