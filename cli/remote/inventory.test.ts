import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hostVariables, inventoryOf } from './inventory.ts';

const row = { name: 'web1', status: 'running', tags: [], addresses: [], guest_addresses: null };

test('an assigned address is preferred to one that the guest reports, and IPv4 to IPv6', () => {
  const host = (addresses, guest_addresses) =>
    hostVariables({ ...row, addresses, guest_addresses }).ansible_host;
  assert.equal(host(['2001:db8::1'], ['192.0.2.9']), '2001:db8::1');
  assert.equal(host([], ['2001:db8::9', '192.0.2.9', '172.17.0.1']), '192.0.2.9');
  assert.equal(host([], null), undefined);
});

test('tags that become the same group name list the host once', () => {
  assert.deepEqual(inventoryOf([{ ...row, tags: ['env:prod', 'env-prod'] }]).tag_env_prod, {
    hosts: ['web1'],
  });
});
