import assert from 'node:assert/strict';
import test from 'node:test';
import { instanceAdd, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { createFullDisks, type FullDisksDeps } from './full-disks.ts';

const guest = { name: 'web1', uuid: 'instance-web1', epoch: 1, full_disks: [0] };

function host(changes: Partial<FullDisksDeps> = {}) {
  const env = createTestEnv();
  const tried: string[] = [];
  const driver = { retryWrites: async (name: string) => void tried.push(name) };
  const look = createFullDisks({
    env,
    state: stateWith(...three_nodes, instanceAdd('web1')),
    node_uuid: 'node-1',
    boot: 1,
    drivers: { hypervisors: new Map([['fake', driver]]) } as unknown as FullDisksDeps['drivers'],
    mayStart: () => null,
    ...changes,
  });
  return { env, tried, look };
}

test('a guest with a full disk tries again, once a second, as long as it stands still', async () => {
  const { env, tried, look } = host();
  await look([
    { ...guest, full_disks: [0] },
    { name: 'other', uuid: 'instance-other', epoch: 1 },
  ]);
  await look([guest]);
  assert.deepEqual(tried, ['web1']);
  await env.advance(1_000);
  await look([guest]);
  assert.deepEqual(tried, ['web1', 'web1']);
  assert.equal(env.complaints.length, 1, 'told once');
  await env.advance(1_000);
  await look([{ name: 'web1', uuid: 'instance-web1', epoch: 1 }]);
  assert.equal(tried.length, 2);
});

test('not without a lease, nor one of another epoch, boot or node: it might be somebody else’s by now', async () => {
  for (const [changes, epoch] of [
    [{ mayStart: () => 'no lease' }, 1],
    [{ node_uuid: 'node-2' }, 1],
    [{ boot: 2 }, 1],
    [{}, 2],
  ] as const) {
    const { tried, look } = host(changes);
    await look([{ ...guest, epoch }]);
    assert.deepEqual(tried, []);
  }
});

test('what fails with one is said, and no more', async () => {
  const retryWrites = () => Promise.reject(new Error('no monitor'));
  const drivers = {
    hypervisors: new Map([['fake', { retryWrites }]]),
  } as unknown as FullDisksDeps['drivers'];
  const { env, look } = host({ drivers });
  await look([guest]);
  assert.match(env.complaints[1] ?? '', /no monitor/);
});
