import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newestState, slotFor, tpm_store_bytes } from './tpm-store.ts';

const stateOf = (sequence: number): Buffer => Buffer.alloc(6_000, sequence);

/**
 * Writes a state into the store.
 * @param length The number of bytes that are written, to simulate an interrupted write.
 */
function save(store: Buffer, sequence: number, length?: number): Buffer {
  const { offset, bytes } = slotFor({ sequence, state: stateOf(sequence) });
  bytes.copy(store, offset, 0, length);
  return store;
}

test('an interrupted write leaves the previous state, or none if it was the first', () => {
  const store = Buffer.alloc(tpm_store_bytes);
  for (const sequence of [1, 2, 3, 4]) {
    const previous = sequence === 1 ? null : { sequence: sequence - 1, state: stateOf(sequence - 1) };
    for (const length of [0, 512, 4096])
      assert.deepEqual(newestState(save(store, sequence, length)), previous);
    assert.deepEqual(newestState(save(store, sequence)), { sequence, state: stateOf(sequence) });
  }
});

test('a damaged disk is not taken for a new TPM', () => {
  const store = save(save(Buffer.alloc(tpm_store_bytes), 1), 2);
  for (const at of [100, tpm_store_bytes / 2 + 100]) store[at] = 0xff;
  assert.throws(() => newestState(store), /damaged/);
});

test('a state that would reach the other slot is refused', () => {
  assert.throws(() => slotFor({ sequence: 1, state: Buffer.alloc(tpm_store_bytes / 2) }), /too large/);
});
