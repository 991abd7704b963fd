import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { decodeFile, decodeStream, decodeText, parseJson } from './decode.ts';
import { readTextFileSync } from './read-file.ts';
import { savedForms } from './testing/variants.ts';

const text = 'name=büro 😀 \n\nsecond\tline\n';

test('every way to save a text gives the same text', () => {
  for (const [form, bytes] of Object.entries(savedForms(text))) assert.equal(decodeText(bytes), text, form);
  assert.equal(decodeText(Buffer.from('\ufeffa\n\ufeffb\n')), 'a\nb\n');
  assert.equal(decodeText(Buffer.alloc(0)), '');
});

test('text that begins like an archive is text', () => {
  assert.equal(decodeText(Buffer.from('conectix')), 'conectix');
});

test('what cannot be read is refused with its cause', () => {
  for (const [bytes, cause] of [
    [Buffer.from('a\nbüro\n', 'latin1'), /not UTF-8 \(line 2\)/],
    [gzipSync(text), /a gzip file/],
    [Buffer.from([0xff, 0xfe, 0, 0, 97, 0, 0, 0]), /UTF-32/],
    [Buffer.from([0xff, 0xfe, 97, 0, 98]), /damaged UTF-16/],
    [Buffer.from('abc\0def'), /NUL/],
  ] as const)
    assert.throws(() => decodeText(bytes), cause);
});

test('a file that is too large is not read, and an endless source is given up', async () => {
  const files = { stat: async () => ({ size: 3e9 }), readFile: () => assert.fail('it was read') };
  await assert.rejects(decodeFile(files, 'big', 1 << 20), /3000000000 bytes\): expected 1 MiB at most/);
  async function* endless() {
    for (;;) yield Buffer.alloc(1 << 16, 'a');
  }
  await assert.rejects(decodeStream(endless(), 1 << 20), /expected 1 MiB at most/);
  assert.throws(() => readTextFileSync('/dev/zero', 1 << 20), /expected 1 MiB at most/);
});

test('JSON that is nested too deep is refused; brackets in strings do not count', () => {
  assert.throws(() => parseJson('['.repeat(129) + ']'.repeat(129)), /128 levels/);
  const value = [`\\"${'['.repeat(200)}`];
  assert.deepEqual(parseJson(JSON.stringify(value)), value);
});

test('XML with a NUL byte is not called a web page', () => {
  const ovf = `<?xml version="1.0"?><Envelope>${' '.repeat(600)}\0</Envelope>`;
  assert.throws(() => decodeText(Buffer.from(ovf)), /contains NUL bytes/);
});
