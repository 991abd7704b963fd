import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { untidyForms } from '../../../text/testing/variants.ts';
import { identify, mayAccess, parseUsers } from './users.ts';
import { openUsersFile } from './users-file.ts';

const basic = (text: string) => `Basic ${Buffer.from(text).toString('base64')}`;
const text = `
# who may
jack abc123
jill {ClearText}with:colon read
ann {HA1}37153f5ec5f3e80d16eb4ccfd4d7052b write
`;

test('users of all forms of passwords, and who is nobody', () => {
  const { users } = parseUsers(text);
  assert.deepEqual([...users.keys()], ['jack', 'jill', 'ann']);
  const name = (header: string) => identify(users, header)?.name ?? null;
  assert.equal(name(basic('jack:abc123')), 'jack');
  assert.equal(name(basic('jill:with:colon')), 'jill');
  for (const header of [
    '',
    'Basic',
    'Basic !!!',
    basic('jack'),
    basic('jack:abc124'),
    basic('jack:'),
    basic(':'),
  ])
    assert.equal(name(header), null, header);
});

test('a hash instead of a password is that of user, realm and password', () => {
  const { users } = parseUsers('ann {ha1}37153f5ec5f3e80d16eb4ccfd4d7052b write');
  assert.equal(identify(users, basic('ann:secret'))?.name, 'ann');
  assert.equal(identify(users, basic('ann:wrong')), null);
  assert.equal(identify(users, basic('ann:37153f5ec5f3e80d16eb4ccfd4d7052b')), null);
});

test('rights: writers may read, readers may not write, others only what anybody may', () => {
  const { users } = parseUsers('w p write\nr p read\nn p\nb p read, write');
  const may = (name: string) =>
    (['any', 'read', 'write'] as const).filter((access) => mayAccess(users.get(name)!, access));
  assert.deepEqual(may('w'), ['any', 'read', 'write']);
  assert.deepEqual(may('r'), ['any', 'read']);
  assert.deepEqual(may('n'), ['any']);
  assert.deepEqual(may('b'), ['any', 'read', 'write']);
});

test('a wrong line is named, without the password, and lets nobody in; the others count', () => {
  for (const [line, expected] of [
    ['jack', /line 2: expected NAME PASSWORD/],
    ['jack secret all', /expected read, write or both/],
    ['jack secret read write', /expected read, write or both/],
    ['jack {md5}secret write', /expected a password, \{cleartext\}/],
    ['jack {ssha-256}secret write', /expected a password, \{cleartext\}/],
    ['jack {secret write', /expected a password, \{cleartext\}/],
    ['jack {cleartext} write', /expected a password, \{cleartext\}/],
    ['jack {ha1}secret write', /expected 32 hex digits/],
  ] as const) {
    const { users, problems } = parseUsers(`jack old write\n${line}\njill pw write`);
    assert.deepEqual([...users.keys()], ['jill'], line);
    assert.equal(problems.length, 1);
    assert.match(problems[0]!, expected);
    assert.doesNotMatch(problems[0]!, /secret/);
  }
});

test('no word of a malformed line is reported: any of them may be the password', () => {
  for (const line of ['jack:abc123', 'jack:abc123 write', 'jack,abc123,write', 'abc123', 'abc123 jack all']) {
    const { users, problems } = parseUsers(line);
    assert.equal(users.size, 0, line);
    assert.match(problems.join(), /^line 1: expected /);
    assert.doesNotMatch(problems.join(), /abc123/);
  }
});

test('the file is read anew when it has changed; who is taken out of a damaged one is out', async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-users-'));
  t.after(() => rm(dir, { recursive: true }));
  const path = join(dir, 'users');
  const env = createTestEnv();
  const file = openUsersFile([join(dir, 'missing'), path], env);
  const names = async () => [...(await file.users()).keys()];
  assert.deepEqual(await names(), []);
  await writeFile(path, 'jack a write\n');
  assert.deepEqual(await names(), ['jack']);
  await writeFile(path, 'joe a write\njill\n');
  assert.deepEqual(await names(), ['joe']);
  assert.match(env.complaints.join(), /line 2: expected/);
  await writeFile(path, 'jill a write\n');
  assert.deepEqual(await names(), ['jill']);
});

test('the file is read however it was saved; Latin-1 locks out only the user on that line', async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-users-'));
  t.after(() => rm(dir, { recursive: true }));
  const read = async (bytes: Buffer) => {
    await writeFile(join(dir, 'users'), bytes);
    const users = await openUsersFile([join(dir, 'users')], createTestEnv()).users();
    return [...users.values()].map(({ name, secret }) => `${name}:${secret}`);
  };
  const text = 'jack abc write\n# Jürgen\njill büro\n';
  for (const [form, bytes] of Object.entries(untidyForms(text)))
    assert.deepEqual(await read(bytes), ['jack:abc', 'jill:büro'], form);
  assert.deepEqual(await read(Buffer.from(text, 'latin1')), ['jack:abc']);
});
