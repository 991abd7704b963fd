import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mergeUnique } from './merge-unique.ts';

test('a name that two subjects declare is an error', () => {
  assert.deepEqual(mergeUnique([{ a: 1 }, { b: 2 }]), { a: 1, b: 2 });
  assert.throws(() => mergeUnique([{ a: 1 }, { b: 2 }, { a: 1 }]), /a is declared twice/);
});
