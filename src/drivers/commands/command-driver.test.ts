/**
 * Tests the commands and files that other hosts send: which commands are run or refused, and that a copied
 * file appears atomically.
 */
import assert from 'node:assert/strict';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { createCommandDriver } from './command-driver.ts';

const root = mkdtempSync(join(tmpdir(), 'skein-commands-'));
after(() => rmSync(root, { recursive: true, force: true }));
const restricted_dir = join(root, 'restricted');
const driver = createCommandDriver({ restricted_dir });
const never = new AbortController().signal;

test('a command line: its status, and what it said', async () => {
  const { code, output } = await driver.shell('echo "$HOME" | tr a-z A-Z; echo no >&2; exit 7', 5_000, never);
  assert.deepEqual([code, output], [7, '/ROOT\nno\n']);
  await assert.rejects(driver.shell('exec sleep 600', 200, never), { code: 'timeout' });
  const much = await driver.shell('yes | head -c 2000000; echo end', 20_000, never);
  assert.ok(much.output.length <= 256 << 10 && much.output.endsWith('\nend\n'));
});

test('a restricted command is one that only root can have put there', async () => {
  const put = (name: string, mode: number) => {
    writeFileSync(join(restricted_dir, name), '#!/bin/sh\necho "$# arguments"\n');
    chmodSync(join(restricted_dir, name), mode);
  };
  await assert.rejects(driver.restricted('good', never), { code: 'invalid', message: /is not a directory/ });
  mkdirSync(restricted_dir, { mode: 0o755 });
  put('good', 0o755);
  put('open', 0o777);
  put('off', 0o644);
  assert.equal(await driver.restricted('good', never), '0 arguments\n');
  for (const [name, message] of [
    ['open', /writable only by root/],
    ['off', /not executable/],
    ['none', /is not a file/],
    ['../restricted/good', /expected letters, digits/],
    ['good -x', /expected letters, digits/],
  ] as const)
    await assert.rejects(driver.restricted(name, never), { code: 'invalid', message }, name);
  chmodSync(restricted_dir, 0o777);
  await assert.rejects(driver.restricted('good', never), /writable only by root/);
});

test('a file goes in parts, and is there when the last one is', async () => {
  const from = join(root, 'from');
  const to = join(root, 'to');
  writeFileSync(from, Buffer.alloc(2_500_000, 'skein '));
  chmodSync(from, 0o640);
  writeFileSync(to, 'before');
  // This file is left over from an interrupted copy.
  writeFileSync(`${to}.skein-copy`, Buffer.alloc(3_000_000));
  let parts = 0;
  for (let offset = 0; ; parts++) {
    const part = await driver.readPart(from, offset);
    if (part.end === null) assert.equal(readFileSync(to, 'utf8'), 'before', 'untouched until the end');
    await driver.writePart({ ...part, path: to });
    offset += part.bytes.byteLength;
    if (part.end !== null) break;
  }
  assert.equal(parts, 2);
  assert.ok(readFileSync(to).equals(readFileSync(from)));
  assert.deepEqual([statSync(to).mode & 0o777, existsSync(`${to}.skein-copy`)], [0o640, false]);
  assert.equal(Math.round(statSync(to).mtimeMs), Math.round(statSync(from).mtimeMs));
  const late = { path: to, offset: 5, bytes: new Uint8Array(1), end: null };
  await assert.rejects(driver.writePart(late), /has 0 bytes, not 5/);
  await assert.rejects(driver.readPart(root, 0), /does not exist/);
  await assert.rejects(driver.readPart('from', 0), /expected an absolute path/);
});
