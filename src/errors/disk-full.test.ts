import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDiskFull, namedSystemError } from './disk-full.ts';
import { infoOf } from './error-info.ts';

/** The two forms in which Node reports an exceeded quota. */
const of_node = [
  { code: 'UNKNOWN', message: 'UNKNOWN: unknown error, write' },
  {
    code: 'Unknown system error -122',
    message: 'Unknown system error -122: Unknown system error -122, write',
  },
].map((fields) => Object.assign(new Error(), fields, { errno: -122 }));

test('an exceeded quota means no space, from Node and from other programs', () => {
  for (const error of [
    ...of_node,
    new Error('cannot save the state', { cause: of_node[0] }),
    new Error(`cannot save the state: ${of_node[1]!.message}`),
    new Error('qemu-img: error while writing at byte 0: Disk quota exceeded'),
    new Error('rbd: create error: (122) Disk quota exceeded'),
  ]) {
    assert.ok(isDiskFull(error), error.message);
    assert.equal(infoOf(error).reason, 'no-space');
  }
});

test('other errors and the names of files do not mean no space', () => {
  for (const error of [
    Object.assign(new Error('UNKNOWN: unknown error, write'), { code: 'UNKNOWN', errno: -117 }),
    new Error('Unknown system error -1220'),
    new Error("EIO: i/o error, open '/srv/Disk quota exceeded'"),
  ])
    assert.equal(isDiskFull(error), false, error.message);
});

test('the error of an exceeded quota is named EDQUOT', () => {
  for (const error of of_node)
    assert.deepEqual(namedSystemError(error), {
      code: 'EDQUOT',
      message: 'EDQUOT: disk quota exceeded, write',
    });
});
