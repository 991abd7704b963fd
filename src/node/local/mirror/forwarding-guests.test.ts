import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forwardingGuests } from './forwarding-guests.ts';

test('guests that forward flushes or hang are listed, but no stopped, older or unmirrored one', async () => {
  const jobs = { web: [{}, { forwards_flushes: true }], off: [], old: [{}] };
  const usual = { owner: { node: 'n1' }, hypervisor: 'kvm', disk_template: 'mirror' };
  const instances = [
    ...['web', 'off', 'old', 'hung'].map((name) => ({ ...usual, name })),
    { ...usual, name: 'db', disk_template: 'file' },
    { ...usual, name: 'elsewhere', owner: { node: 'n2' } },
  ];
  const kvm = { mirror: { jobs: async (name) => jobs[name] ?? Promise.reject(new Error('timeout')) } };
  const drivers = { hypervisors: new Map([['kvm', kvm]]) };
  const world = { state: { list: () => instances }, drivers, node_uuid: 'n1' };
  assert.deepEqual(await forwardingGuests(world), ['web', 'hung']);
});
