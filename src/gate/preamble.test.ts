import assert from 'node:assert/strict';
import test from 'node:test';
import { acceptance, preambleOf, preambleRefusal, readAnswer, refusalAnswer } from './preamble.ts';

const disk = {
  cluster: 'lab',
  instance: '6f1d3ad4-9b0e-4a6e-8a53-1f0a3c1d2b11',
  disk: '11111111-2222-3333-4444-555555555555',
  epoch: 4,
  replica: 'n2',
  size_bytes: 1 << 20,
};

test('a preamble is accepted only if all fields match and it has no extra field', () => {
  const preamble = preambleOf(disk);
  assert.equal(preambleRefusal(preamble, disk), null);
  for (const field of Object.keys(preamble)) {
    for (const other of [undefined, null, '4', 5, [4], { ...preamble }]) {
      const changed = { ...preamble, [field]: other };
      const refusal = preambleRefusal(changed, disk);
      assert.equal(refusal?.code, field === 'v' ? 'version' : 'mismatch', `${field}: ${String(other)}`);
      assert.match(refusal?.reason ?? '', / is .*, expected /);
    }
  }
  assert.equal(preambleRefusal({ ...preamble, more: 1 }, disk)?.reason, '8 fields, expected 7');
});

test('only a well-formed answer with the right version and size counts as an acceptance', () => {
  const { size_bytes } = disk;
  const read = (answer: object) => readAnswer({ ...answer }, size_bytes);
  const refusal = { code: 'door-closed', reason: 'the door of epoch 4 is closed' } as const;
  assert.equal(read(acceptance(size_bytes)), null);
  assert.deepEqual(read(refusalAnswer(refusal)), refusal);
  assert.throws(() => read(acceptance(512)), /the replica's size_bytes is 512, expected 1048576/);
  assert.throws(() => read({ ...acceptance(size_bytes), v: 2 }), /answer has version 2, expected 1/);
  for (const answer of [{ v: 1 }, { v: 1, ok: 'true', size_bytes }, { v: 1, ok: false, code: 3 }])
    assert.throws(() => read(answer), /neither accepts nor refuses/);
});
