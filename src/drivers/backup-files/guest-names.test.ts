import assert from 'node:assert/strict';
import { test } from 'node:test';
import { escapeName, guestfishWord, unescapeName } from './guest-names.ts';

test('every name is shown without control characters, and that text names it again', () => {
  const bytes = Array.from({ length: 255 }, (_, at) => Buffer.from([97, at + 1]));
  const texts = ['\\x41', '\ufeffa', 'a\u202eb', '\u009b', '😀'].map((text) => Buffer.from(text));
  for (const name of [...bytes, ...texts]) {
    assert.doesNotMatch(escapeName(name), /\p{C}/u);
    assert.deepEqual(unescapeName(escapeName(name)), name);
    assert.match(guestfishWord(name), /^"([\w/.-]|\\x[0-9a-f]{2})+"$/);
  }
});

test('a path that guestfish would cut short is refused', () => {
  for (const path of ['a\0b', 'é'.repeat(1_001)])
    assert.throws(() => guestfishWord(path), /at most 2000 bytes/);
});
