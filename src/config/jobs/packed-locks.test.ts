import assert from 'node:assert/strict';
import { test } from 'node:test';
import { packLocks, unpackLocks } from './packed-locks.ts';

const shared = (count: number) =>
  Array.from({ length: count }, (_, at) => ({ name: `node/n${at}`, exclusive: false }));

test('many shared node locks are packed into one text, and unpack to the same locks', () => {
  const others = [
    { name: 'instance/web1', exclusive: true },
    { name: 'node/drained', exclusive: true },
  ];
  for (const count of [200, 16]) {
    const all = [...others, ...shared(count)];
    const packed = packLocks(all);
    assert.deepEqual(packed.locks, others);
    assert.deepEqual(unpackLocks(packed), all);
  }
  assert.deepEqual(packLocks(shared(3)), { locks: shared(3) });
});
