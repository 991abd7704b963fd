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

test('two resyncs run at a time, the highest priority first', () => {
  assert.equal(turns(), '');
  assert.equal(turns(one('c'), one('b'), one('a')), 'ab');
  assert.equal(turns(one('a'), one('b'), one('c', { priority: 5 })), 'ac');
});

test('a resync that has begun is not displaced by one of higher priority', () => {
  assert.equal(turns(one('a', { priority: 9 }), one('b'), one('c', { begun: true })), 'ac');
  const begun = ['a', 'b', 'c'].map((name) => one(name, { begun: true }));
  assert.equal(turns(...begun, one('d', { priority: 9 })), 'abc');
});

test('a small resync does not wait for its turn, but one of unknown size does', () => {
  assert.equal(turns(one('a'), one('b'), one('c', { left_bytes: 1000 })), 'abc');
  assert.equal(turns(one('a'), one('b'), one('c', { left_bytes: null })), 'ab');
});
