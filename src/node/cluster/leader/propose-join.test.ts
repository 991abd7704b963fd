/** Tests the checks that the leader makes before it lets a reinstalled host join. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import {
  instanceAdd,
  nodeJoin,
  stateWith,
  three_nodes,
  now as time,
  tokenAdd,
} from '../../../config/testing/fixtures.ts';
import { proposeJoin } from './propose-join.ts';

const add = instanceAdd('web', 'mirror');
const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
const state = stateWith(
  ...three_nodes,
  { type: 'cluster-set', time, changes: { enabled_disk_templates: ['mirror'] } },
  { ...add, disks: add.disks.map((disk) => ({ ...disk, mirror })) },
  { type: 'mirror-in-sync', time, uuid: 'instance-web', if_epoch: 1, disk: 'disk-web', if_disk_epoch: 1 },
  { type: 'node-word', time, uuid: 'node-2', vouch: { boot: 1, by: 'root', text: '' } },
  { ...tokenAdd('again'), replaces: 'node-2' } as Command,
);

/** Returns what the leader did, in order. */
async function attempt(evidence: string | null, partner_age_ms: number): Promise<readonly string[]> {
  const done: string[] = [];
  const duties = {
    evidence: () => evidence && { kind: evidence },
    propose: async () => done.push('propose'),
    granter: {
      liveOf: () => ({ age_ms: partner_age_ms }),
      bar(uuid: string) {
        done.push(`bar ${uuid}`);
        return () => done.push('release');
      },
    },
  };
  await proposeJoin(duties as never, state, nodeJoin(9, 'again'), {} as never);
  return done;
}

test('the former node gets no lease while the entry is proposed', async () => {
  assert.deepEqual(await attempt('word', 100), ['bar node-2', 'propose', 'release']);
});

test('if the outcome is unknown, it gets no lease until a later entry is decided', async () => {
  const done = [];
  const timers = [];
  const duties = {
    evidence: () => ({ kind: 'word' }),
    propose: async ({ type }) => (type === 'batch' ? done.push(type) : Promise.reject(new Error('timeout'))),
    granter: { liveOf: () => ({ age_ms: 100 }), bar: () => () => done.push('release') },
  };
  const term = { after: (_delay_ms, fn) => timers.push(fn), stopped: () => false };
  await assert.rejects(proposeJoin(duties, state, nodeJoin(9, 'again'), term), /timeout/);
  assert.deepEqual(done, []);
  await timers[0]();
  assert.deepEqual(done, ['batch', 'release']);
});

test('the confirmation must be in effect for this leader', async () => {
  for (const evidence of [null, 'horizon', 'boot'])
    await assert.rejects(attempt(evidence, 100), /takes effect after the failover timeout/);
});

test('a node that would be left with the only replica in sync must be reachable', async () => {
  await assert.rejects(attempt('word', 5_000), /node1 shares mirrored disks with node2 and is unreachable/);
});
