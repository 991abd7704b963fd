import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { oneLine, printable, shellWord } from './escape.ts';

test('printable removes what a terminal acts on, and keeps layout and separators', () => {
  assert.equal(printable('a\u001b[31mb\u0007\b\rc'), 'a?[31mb???c');
  assert.equal(printable('\u009b2J\u202e'), '\\u009b2J\\u202e');
  const harmless = 'büro\t1\u001f2\r\n3\n';
  assert.equal(printable(harmless), harmless);
});

test('printable keeps the value of JSON', () => {
  const value = ['\u001b', '\\\u009b', '\u007f\u202e\r'];
  assert.deepEqual(JSON.parse(printable(JSON.stringify(value))), value);
});

test('oneLine leaves no line break', () => {
  assert.equal(oneLine('a\nb\r\u0085\u2028'), 'a?b???');
});

test('a shell reads a quoted word back unchanged', () => {
  for (const word of ['web1', '', 'a b', "it's", '$(echo no)', '*', '~', 'a\nb'])
    assert.equal(execFileSync('sh', ['-c', `printf %s ${shellWord(word)}`], { encoding: 'utf8' }), word);
});
