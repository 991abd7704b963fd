import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dnKey, storedDn } from './distinguished-names.ts';

test('the spellings of one DN have the same key, and other DNs do not', () => {
  const names = [
    ['cn=Ops\\, Berlin,dc=org', 'CN = ops\\2C berlin , DC=org'],
    ['CN=BÜRO', 'cn=b\\C3\\BCro', 'cn=bu\u0308ro'],
    ['cn=a+ou=b', 'ou=b + cn=a'],
    ['cn=a\\+ou=b'],
    ['cn=a,ou=b'],
    ['cn=a\\,ou=b', 'cn=a\\2cou\\3db'],
    ['cn=a\\\\,ou=b', 'cn=a\\5c,ou=b'],
    ['cn=a\\ ,ou=b'],
    ['cn=\\ff'],
    ['cn=\\fe'],
  ];
  for (const spellings of names) assert.equal(new Set(spellings.map(dnKey)).size, 1, spellings[0]);
  assert.equal(new Set(names.flat().map(dnKey)).size, names.length);
});

test('each of two older grants to one group can still be named', () => {
  const granted = ['cn=a\\,b', 'cn=a\\2cb'];
  for (const dn of granted) assert.equal(storedDn(granted, dn.toUpperCase()), dn);
});
