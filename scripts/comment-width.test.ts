import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkCommentWidth } from './comment-width.ts';

const wideLines = (...lines) => checkCommentWidth('a.ts', lines.join('\n')).map(({ line }) => line);
const filled = (start, columns) => start.padEnd(columns, 'x');

test('a comment may end in column 110, but not after it', () => {
  assert.deepEqual(wideLines(filled('// ', 110), filled('  // ', 111)), [2]);
});

test('block comments and comments after code count too', () => {
  assert.deepEqual(wideLines('/**', filled(' * ', 111), ' */', `${filled('/** ', 108)} */`), [2, 4]);
  assert.deepEqual(wideLines(filled("call('a'); // ", 111)), [1]);
});

test('long strings are left to the formatter, even if they contain slashes', () => {
  assert.deepEqual(wideLines(`${filled("const url = 'https://", 120)}';`), []);
});
