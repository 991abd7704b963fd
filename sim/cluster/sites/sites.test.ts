import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runSites } from './run-sites.ts';

for (const seed of [1, 2])
  test(`two sites keep O19 to O24, O29 and O30 through every episode (seed ${seed})`, async () => {
    for (const [what, count] of Object.entries(await runSites(seed, setImmediate)))
      assert.ok(count > 0, `the count "${what}" is 0, so its rule was not judged`);
  });
