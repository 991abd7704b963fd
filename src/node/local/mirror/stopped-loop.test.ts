/**
 * Tests the primary's side of resyncing a stopped instance: what it checks before it copies, and when it
 * abandons the copy.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import {
  accept,
  instanceAdd,
  stateWith,
  three_nodes,
  now as time,
} from '../../../config/testing/fixtures.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';
import { createStoppedLoop } from './stopped-loop.ts';

const uuid = 'instance-web1';
const alone: Command = {
  type: 'mirror-alone',
  time,
  uuid,
  if_epoch: 1,
  disks: [{ uuid: 'disk-web1', if_epoch: 1 }],
};

interface Scene {
  readonly guests?: readonly { readonly uuid: string; readonly epoch: number }[];
  /** A command that is applied while the last range is being compared. */
  readonly meanwhile?: Command;
}

/** What the first pass does for a disk of 2 MiB whose replicas differ in one block. */
async function firstPass({ guests = [], meanwhile }: Scene): Promise<readonly string[]> {
  const add = instanceAdd('web1', 'mirror', { admin_state: 'down' });
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time, changes: { enabled_disk_templates: ['mirror'], feature_level: 4 } },
    { ...add, disks: add.disks.map((disk) => ({ ...disk, size: 2, mirror })) },
  );
  const env = createTestEnv();
  const acts: string[] = [];
  const note = (act: string) => async () => void acts.push(act);
  const storage = {
    activate: async () => ({}),
    hash: async (_disk, offset) => [offset === 0 ? 'same' : 'own'],
    read: async () => new Uint8Array(1 << 20),
  };
  const loop = createStoppedLoop({
    env,
    state,
    node_uuid: 'node-1',
    mayStart: () => null,
    volumes: { inTurn: (_uuid: string, use: () => Promise<unknown>) => use() },
    drivers: {
      hypervisors: new Map([['kvm', { list: async () => guests }]]),
      storage: new Map([['mirror', storage]]),
      mirror: { withdraw: note('withdraw'), close: note('close') },
    },
    async ask(_node: string, method: string, { offset }) {
      acts.push(method);
      if (method === 'mirror.sync-holes') return new Uint8Array();
      if (method === 'mirror.sync-hash' && offset > 0 && meanwhile) accept(state, meanwhile);
      return [offset === 0 ? 'same' : 'other'];
    },
    propose: async ({ type }: Command) => void acts.push(type),
  } as unknown as MirrorLoopDeps);
  await env.advance(3_000);
  loop.stop();
  return acts;
}

const copying = [
  'withdraw',
  'close',
  'mirror.sync-begin',
  'mirror.sync-holes',
  'mirror.sync-hash',
  'mirror.sync-hash',
  'mirror.sync-write',
];

test('writers are shut out first, and only what differs is sent', async () => {
  assert.deepEqual(await firstPass({}), [...copying, 'mirror-in-sync']);
});

test('nothing is copied from under a guest that could not be stopped', async () => {
  assert.deepEqual(await firstPass({ guests: [{ uuid, epoch: 1 }] }), ['withdraw']);
});

test('a copy does not count if a writer has come meanwhile', async () => {
  assert.deepEqual(await firstPass({ meanwhile: alone }), copying);
});
