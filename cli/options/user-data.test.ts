import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { userDataParam } from './user-data.ts';
import { userDataProblem } from './user-data-check.ts';

const paramOf = (data: string | Uint8Array) => userDataParam(Buffer.from(data));
const problemOf = (data: string | Uint8Array) => userDataProblem(paramOf(data));
const config = '#cloud-config\npackages: [htop]\n';

test('data for cloud-init is the same with CRLF, a byte order mark or UTF-16', () => {
  for (const text of [
    config,
    '#!/bin/sh\necho grüß\n',
    '#cloud-config\n',
    '## template: jinja\n#cloud-config\n{% if a %}\n',
  ]) {
    const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`;
    for (const saved of [text, windows, Buffer.from(windows, 'utf16le')]) {
      assert.deepEqual(paramOf(saved), { 'cloud-init-user-data': text });
      assert.equal(problemOf(saved), null);
    }
  }
});

test('gzip and data for other readers are passed on unchanged', () => {
  for (const text of [
    'version: v1alpha1\n---\nkind: A\n',
    '{\n\t"ignition": {\n\t\t"version": "3.4.0"\n\t}\n}',
    '#ps1_sysnative\r\ndir\r\n',
  ]) {
    assert.deepEqual(paramOf(text), { 'cloud-init-user-data': text });
    assert.equal(problemOf(text), null);
  }
  const packed = gzipSync(config);
  assert.deepEqual(paramOf(packed), { 'cloud-init-user-data-base64': packed.toString('base64') });
  assert.equal(problemOf(packed), null);
});

test('data that the guest would ignore gets a warning with its line', () => {
  const tab = '#cloud-config\nusers:\n  - name: a\n\tshell: sh\n';
  for (const [data, expected] of [
    [tab, /^line 4 .*tab/],
    [`\n\n${tab}`, /^line 6 /],
    [gzipSync(tab), /^line 4 /],
    [gzipSync(tab).subarray(0, 20), /damaged/],
    [`${config}packages: []\n`, /^line 3 .*repeated/],
    [`${config}---\na: b\n`, /^line 3 .*second/],
    ['#cloud-config\npassword:secret\n', /^line 2 .*key: value/],
    ['\n# cloud-config\na: b\n', /^line 2 is not a header/],
    ['#cloud-init\n', /^line 1 is not a header/],
    [Buffer.from('\ufeff#ps1\n', 'utf16le'), /UTF-16/],
  ] as const)
    assert.match(String(problemOf(data)), expected);
});

test('user data has up to 256 KiB', () => {
  paramOf(config.padEnd(256 << 10, '#'));
  assert.throws(() => paramOf(config.padEnd((256 << 10) + 1, '#')), /256 KiB at most/);
  assert.throws(() => paramOf('\n'), /empty/);
});
