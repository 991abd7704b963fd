import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseMachineId, readMachineId } from './machine-id.ts';

test('a system UUID or a serial number is an identity', () => {
  assert.equal(
    parseMachineId('4C4C4544-0042-3510-8054-B4C04F385332\n'),
    '4c4c4544-0042-3510-8054-b4c04f385332',
  );
  assert.equal(parseMachineId('10000000a3f29c1e\0'), '10000000a3f29c1e');
});

test('a placeholder is no identity', () => {
  for (const text of [
    '',
    'Not Settable',
    '00000000-0000-0000-0000-000000000000',
    'FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF',
    '03000200-0400-0500-0006-000700080009',
    '4c4c4544-0000-2010-8020-80c04f202020',
  ])
    assert.equal(parseMachineId(text), '', text);
});

test('an empty or missing file is no identity', () => {
  for (const path of ['/dev/null', '/nonexistent'])
    assert.equal(readMachineId({ SKEIN_MACHINE_ID_FILE: path }), '');
});
