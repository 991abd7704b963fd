/** Tests `isStuck`, which proves that a killed process can no longer run any code. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isStuck } from './threads.ts';

test('a process is stuck only if every thread is dying, none runs, and one is left', () => {
  const beside = (state: string, is_dying: boolean): boolean =>
    isStuck([
      { id: 1, state: 'Z', is_dying: true },
      { id: 2, state, is_dying },
    ]);
  assert.equal(beside('D', true), true);
  assert.equal(beside('D', false), false);
  assert.equal(beside('R', true), false);
  assert.equal(beside('Z', true), false);
  assert.equal(isStuck([]), false);
});
