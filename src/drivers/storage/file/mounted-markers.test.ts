import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { marker_files } from './marker-files.ts';
import { withMountMemory } from './mounted-markers.ts';

test('a marker below a missing mount counts only when the pool is marked again', async (t) => {
  const data = realpathSync(mkdtempSync(join(tmpdir(), 'skein-markers-')));
  t.after(() => rmSync(data, { recursive: true }));
  const pool = join(data, 'pool');
  mkdirSync(pool);
  const root = '1 0 8:1 / / rw - ext4 /dev/sda1 rw\n';
  const mounted = `${root}2 1 8:17 / ${pool} rw - xfs /dev/sdb1 rw\n`;
  const markersWith = (mounts) => withMountMemory(marker_files, data, async () => mounts);
  await markersWith(root).add(pool, 'fast');
  assert.deepEqual(await markersWith(mounted).read(pool), ['fast']);
  assert.deepEqual(await markersWith(root).read(pool), []);
  assert.deepEqual(await markersWith(mounted).read(pool), ['fast']);
  await markersWith(root).add(pool, 'fast');
  assert.deepEqual(await markersWith(root).read(pool), ['fast']);
});

test('a pool keeps its marker after a bind mount of its own directory is removed', async (t) => {
  const data = realpathSync(mkdtempSync(join(tmpdir(), 'skein-markers-')));
  t.after(() => rmSync(data, { recursive: true }));
  const pool = join(data, 'pool');
  mkdirSync(pool);
  const root = '1 0 8:1 / / rw - ext4 /dev/sda1 rw\n';
  const bound = (from) => `${root}2 1 8:1 ${from} ${pool} ro - ext4 /dev/sda1 rw\n`;
  const markersWith = (mounts) => withMountMemory(marker_files, data, async () => mounts);
  await markersWith(root).add(pool, 'fast');
  assert.deepEqual(await markersWith(bound(pool)).read(pool), ['fast']);
  assert.deepEqual(await markersWith(root).read(pool), ['fast']);
  // A bind mount of another directory is other storage.
  assert.deepEqual(await markersWith(bound('/elsewhere')).read(pool), ['fast']);
  assert.deepEqual(await markersWith(root).read(pool), []);
  // A mount onto itself shows the pool's own directory again.
  assert.deepEqual(await markersWith(bound(pool)).read(pool), ['fast']);
});
