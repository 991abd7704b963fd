import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import type { Params } from '../model.ts';
import { accept, group, init, node, refuses, stateWith, now as time } from '../testing/fixtures.ts';

const toLevel = (feature_level: number): Command => ({
  type: 'cluster-set',
  time,
  changes: { feature_level },
});
const ofGroup = (ndparams: Params): Command => ({
  type: 'group-set',
  time,
  uuid: group.uuid,
  changes: { ndparams },
});
const ofNode = (ndparams: Params): Command => ({
  type: 'node-set',
  time,
  uuid: node.uuid,
  changes: { ndparams },
});

test('ballooning needs feature level 3, and leaves nothing behind when the level is lowered', () => {
  const state = stateWith(init, toLevel(2));
  const on = { auto_balloon: true };
  const for_all: Command = { type: 'cluster-set', time, changes: { ndparams: on } };
  for (const command of [for_all, ofGroup(on), ofNode({ balloon_reserve: 64 })])
    refuses(state, command, 'invalid', /automatic ballooning needs feature level 3/);
  accept(state, toLevel(3));
  refuses(state, ofNode(on), 'invalid', /cannot be set for a single node/);
  accept(state, ofGroup(on));
  const changes = [{ name: 'web', from_mib: 2, to_mib: 1, why: 'a test' }];
  accept(state, { type: 'node-ballooned', time, uuid: node.uuid, changes });
  refuses(state, toLevel(2), 'in-use', /does not support the node parameters auto_balloon/);
  accept(state, ofGroup({}));
  assert.deepEqual(state.get('nodes', node.uuid)?.ballooned?.changes, changes);
  accept(state, toLevel(2));
  assert.equal(state.get('nodes', node.uuid)?.ballooned, undefined);
});
