/**
 * Causes the catalogue's problems under a real cluster's defaults, follows their remedies, and sees them end.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { root } from '../../../scripts/docs/examples.ts';
import { skip, standInForDebian } from './reader.ts';
import { tryRemedy } from './remedies/row.ts';
import { remedies } from './remedies/table.ts';

standInForDebian();

test('the tests that the table names exist', () => {
  const named = Object.values(remedies).flatMap((row) => ('tested_in' in row ? row.tested_in : []));
  assert.deepEqual(
    named.filter((path) => !existsSync(join(root, path))),
    [],
  );
});

describe('remedies', { skip, concurrency: 4 }, () => {
  for (const [kind, row] of Object.entries(remedies))
    for (const trial of Array.isArray(row) ? row : [])
      test(`${kind} ends by its remedy if ${trial.when}`, (t) => tryRemedy(t, kind, trial));
});
