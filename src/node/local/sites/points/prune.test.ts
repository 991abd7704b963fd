import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { backup_store_driver } from '../../../../drivers/backup-store/store-driver.ts';
import { marker_name } from '../../backups/marker.ts';
import { prunePoints } from './prune.ts';

test('the points of a removed instance are deleted only if they have still expired', async (t) => {
  const location = mkdtempSync(join(tmpdir(), 'skein-prune-'));
  t.after(() => rmSync(location, { recursive: true }));
  const points = [
    { id: '20260301T021500Z-4f9a1c' },
    { id: '20260302T021500Z-b07e52' },
    { id: '20260303T021500Z-c18f63' },
  ];
  const [oldest, second] = points.map(({ id }) => join(location, 'web', `${id}.json`));
  mkdirSync(join(location, 'web'));
  for (const file of [join(location, marker_name), oldest, second]) writeFileSync(file, '');

  function prune(keep_removed_s, removed, later_keep_s = keep_removed_s) {
    const tables = {
      cluster: { uuid: 'cluster' },
      get sites() {
        return { target: 'points', keep_removed_s: existsSync(oldest) ? keep_removed_s : later_keep_s };
      },
      backup_targets: { name: 'points', kind: 'shared', node: null, location, timeout_s: 60 },
      site_replicas: { role: 'standby', folder: 'web', points, life: { removed }, removed_s: 100 },
    };
    const state = { get: (table) => tables[table], list: () => [], find: () => [] };
    const world = {
      state,
      mayStart: () => null,
      env: { wall_s: () => 0 },
      drivers: { backup_stores: backup_store_driver },
    };
    return prunePoints(
      world,
      { instance: 'web', ids: [points[0].id, points[1].id], removed: true },
      { signal: t.signal },
    );
  }

  await assert.rejects(prune(null, true), /are kept/);
  await assert.rejects(prune(60, false), /are kept/);
  assert.ok(existsSync(oldest));
  // The expiry is switched off after the first deletion.
  const result = await prune(60, true, null);
  assert.deepEqual([existsSync(second), result], [true, { kept: [points[1].id] }]);
  assert.ok(!existsSync(oldest));
  await prune(60, true);
  assert.ok(!existsSync(second));
});
