import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hypervisors } from '../../../config/hypervisors/index.ts';
import { type QueryKind, query_kinds } from './fields/index.ts';
import { fieldsOf } from './query.ts';
import { recorded_fields } from './testing/recorded-fields.ts';

test('every field that Ganeti lists is there, in its order, with its title and kind', () => {
  for (const [what, text] of Object.entries(recorded_fields)) {
    const recorded = text.trim().split(/\s+/);
    const names = new Set(recorded.map((line) => line.split(':')[0]));
    const own = fieldsOf(what as QueryKind, null).filter(({ name }) => names.has(name));
    assert.deepEqual(
      own.map(({ name, title, kind }) => `${name}:${title}:${kind}`),
      recorded,
      what,
    );
  }
});

test('every field says what it is; one that is not there is described as Ganeti does', () => {
  for (const what of query_kinds) {
    const fields = fieldsOf(what, null);
    assert.ok(fields.length >= 2, what);
    assert.equal(new Set(fields.map(({ name }) => name)).size, fields.length, what);
    for (const { name, title, doc, kind } of fields)
      assert.ok(title !== '' && doc !== '' && kind !== 'unknown', `${what} ${name}`);
  }
  assert.deepEqual(fieldsOf('node', ['_unknown', 'mfree']), [
    { name: '_unknown', title: '_unknown', kind: 'unknown', doc: "Unknown field '_unknown'" },
    { name: 'mfree', title: 'MFree', kind: 'unit', doc: 'Memory available for instance allocations' },
  ]);
});

test('every hypervisor parameter has a field of its kind', () => {
  const kindOf = (name: string) => fieldsOf('instance', [`hv/${name}`])[0]?.kind;
  for (const { params } of Object.values(hypervisors))
    for (const name of Object.keys(params)) assert.notEqual(kindOf(name), 'unknown', name);
  assert.deepEqual(['sandbox', 'uefi', 'tpm', 'max_vcpus', 'max_memory'].map(kindOf), [
    'bool',
    'bool',
    'bool',
    'number',
    'unit',
  ]);
});
