import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type OutOfSyncInstance, whoseTurn } from './turns.ts';

const gib = 1 << 30;
const one = (instance: string, more: Partial<OutOfSyncInstance> = {}): OutOfSyncInstance => ({
  instance,
  priority: 0,
  begun: false,
  left_bytes: gib,
  ...more,
});
const turns = (...behind: readonly OutOfSyncInstance[]) => [...whoseTurn(behind)].sort().join('');

test('two at a time, higher priority first', () => {
  assert.equal(turns(), '');
  assert.equal(turns(one('c'), one('b'), one('a')), 'ab');
  assert.equal(turns(one('a'), one('b'), one('c', { priority: 5 })), 'ac');
});

test('what has begun goes on', () => {
  assert.equal(turns(one('a', { priority: 9 }), one('b'), one('c', { begun: true })), 'ac');
  const begun = ['a', 'b', 'c'].map((name) => one(name, { begun: true }));
  assert.equal(turns(...begun, one('d', { priority: 9 })), 'abc');
});

test('what is quickly done waits for nobody; what is not known is long', () => {
  assert.equal(turns(one('a'), one('b'), one('c', { left_bytes: 1000 })), 'abc');
  assert.equal(turns(one('a'), one('b'), one('c', { left_bytes: null })), 'ab');
});
