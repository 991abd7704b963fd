/** Changing a variable keeps all others, survives a crash, and copes with what a guest has written. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { DriverError } from '../../../types.ts';
import type { StoreWrite } from '../../secure-boot-types.ts';
import { certificatesIn, planEnrollment } from './certificates.ts';
import { ovmfFiles } from './ovmf.ts';
import { signatureLists } from './signature-lists.ts';
import {
  afterWrites,
  global_guid,
  readVariable,
  type VariableId,
  writesToReplace,
} from './variable-store.ts';

const path = ovmfFiles('secure_boot').variables;
const skip = !existsSync(path) && 'needs the Debian package ovmf';
const template = (): Buffer => readFileSync(path);
const kek: VariableId = { name: 'KEK', vendor: global_guid };
const replaced = (store: Buffer, id: VariableId, data: Buffer): Buffer =>
  afterWrites(store, writesToReplace(store, id, data));

/** Yields the store after each write, and after either half of one. */
function* crashes(store: Buffer, writes: readonly StoreWrite[]): Iterable<Buffer> {
  for (const [at, { offset, bytes }] of writes.entries()) {
    const before = afterWrites(store, writes.slice(0, at));
    const half = Math.ceil(bytes.length / 2);
    yield afterWrites(before, [{ offset, bytes: bytes.subarray(0, half) }]);
    yield afterWrites(before, [{ offset: offset + half, bytes: bytes.subarray(half) }]);
    yield afterWrites(before, [{ offset, bytes }]);
  }
}

test('a UEFI variable has its old or its new value after a crash, and after a second crash', { skip }, () => {
  // If the rest of the longer data were left behind the shorter, it would look like a record.
  const [long, short] = [Buffer.alloc(900, Buffer.of(0xaa, 0x55, 0x3f, 0)), Buffer.alloc(100, 1)];
  const store = template();
  for (const first of crashes(store, writesToReplace(store, kek, long))) {
    const then = readVariable(first, kek)!;
    assert.ok(then.equals(long) || then.equals(readVariable(store, kek)!));
    for (const second of crashes(first, writesToReplace(first, kek, short))) {
      const now = readVariable(second, kek)!;
      assert.ok(now.equals(then) || now.equals(short));
    }
    assert.deepEqual(readVariable(replaced(replaced(first, kek, short), kek, long), kek), long);
  }
});

test('only the state of the old record changes, and its time and attributes are kept', { skip }, () => {
  const namesake: VariableId = { name: 'KEK', vendor: Buffer.alloc(16, 7) };
  const store = replaced(template(), namesake, Buffer.from('own'));
  const writes = writesToReplace(store, kek, Buffer.from('new'));
  const changed = afterWrites(store, writes);
  const [old_at, new_at] = [writes[0]!.offset - 2, writes[1]!.offset];
  const differing = [...store.subarray(0, new_at).keys()].filter((at) => store[at] !== changed[at]);
  assert.deepEqual(differing, [old_at + 2]);
  assert.deepEqual(changed.subarray(new_at, new_at + 36), store.subarray(old_at, old_at + 36));
  assert.equal(String(readVariable(changed, namesake)), 'own');
});

test('a new record is written after a header that the firmware left incomplete', { skip }, () => {
  const [, start, header] = writesToReplace(template(), kek, Buffer.alloc(500));
  const store = afterWrites(template(), [start!, header!]);
  assert.equal(writesToReplace(store, kek, Buffer.alloc(1))[1]!.offset, start!.offset + 60);
});

test('a crash leaves the free space erased, which the firmware needs in order to start', { skip }, () => {
  const store = template();
  const writes = writesToReplace(store, kek, Buffer.alloc(900, 1));
  // The first two bytes of a record are in one sector, so they cannot be torn.
  const isTorn = (state: Buffer) =>
    (state[writes[1]!.offset] === 0xaa) !== (state[writes[1]!.offset + 1] === 0x55);
  for (const state of [...crashes(store, writes)].filter((each) => !isTorn(each))) {
    const next = writesToReplace(state, { ...kek, name: 'Next' }, Buffer.alloc(1))[0]!;
    assert.ok(state.subarray(next.offset, 0x40000).every((byte) => byte === 0xff));
  }
});

test('a variable that is too large and a full store are refused', { skip }, () => {
  assert.throws(() => writesToReplace(template(), kek, Buffer.alloc(0x8400)), /the firmware allows/);
  let store = template();
  assert.throws(() => {
    for (let round = 0; round < 10; round++) store = replaced(store, kek, Buffer.alloc(30_000));
  }, /is full/);
});

test('a certificate is not taken from the program unless it has the right fingerprint', { skip }, () => {
  const store = replaced(template(), kek, Buffer.alloc(0));
  const supply = signatureLists(readVariable(template(), kek)!)!;
  assert.throws(() => planEnrollment(store, supply), /does not have the certificate .*KEK 2K CA 2023/);
});

test('a store with corrupt size fields is either usable or reported as damaged', { skip }, async () => {
  const store = template();
  const data = readVariable(store, kek)!;
  const data_at = data.byteOffset - store.byteOffset;
  const place = fc.integer({ min: data_at - 70, max: data_at + 28 });
  const value = fc.oneof(fc.constantFrom(0, 16, 28, 2 ** 32 - 1), fc.nat(2 ** 19));
  const check = (changes: readonly (readonly [number, number])[]): void => {
    const changed = Buffer.from(store);
    for (const [at, number] of changes) changed.writeUInt32LE(number, at - (at % 4));
    try {
      certificatesIn(changed);
      assert.equal(String(readVariable(replaced(changed, kek, Buffer.from('new')), kek)), 'new');
    } catch (error) {
      if (!(error instanceof DriverError)) throw error;
    }
  };
  await fc.assert(fc.property(fc.array(fc.tuple(place, value), { maxLength: 4 }), check), { numRuns: 300 });
  assert.throws(() => certificatesIn(Buffer.from('QFI\xfb')), /is damaged/);
});
