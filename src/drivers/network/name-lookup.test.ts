import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lookUpName } from './name-lookup.ts';

test('an address that refuses a connection is in use, if that is asked', async () => {
  assert.match((await lookUpName('localhost', false))!.address, /^(127\.0\.0\.1|::1)$/);
  assert.equal((await lookUpName('127.0.0.1', false))!.in_use, false);
  assert.equal((await lookUpName('127.0.0.1', true))!.in_use, true);
});

test('what is no name has no address', async () => {
  // A name with an empty label is rejected without asking a DNS server.
  assert.equal(await lookUpName('no..such', true), null);
});
