/** Tests the commands of a planned shutdown, in the different orders in which several hosts may send them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { isDisarmInEffect } from '../ha/fencing.ts';
import { waitsForHost } from '../ha/planned-shutdown.ts';
import { accept, instanceAdd, refuses, stateWith, three_nodes, now as time } from '../testing/fixtures.ts';

const all = ['node-1', 'node-2', 'node-3'];
const quorum = { reachable: all, needed: 2 };
const goingDown = (uuid: string): Command => ({ type: 'node-going-down', time, uuid, boot: 1 });
const stopping = (uuid: string): Command => ({ type: 'node-stopping', time, uuid, boot: 1 });
const boots = (uuid: string): Command => ({ type: 'node-boot', time, uuid, boot: 2 });
const leaving = (uuid: string, id = uuid): Command => ({
  type: 'node-leaving',
  time,
  uuid,
  boot: 1,
  quorum,
  disarm: ['node-1'],
  id,
});
const rearm: Command = { type: 'shutdown-rearm', time, quorum };
const toLevel4: Command = { type: 'cluster-set', time, changes: { feature_level: 4 } };

test('all hosts can go down at once, and each has its role again after its boot', () => {
  const state = stateWith(...three_nodes, ...all.map(goingDown));
  const roles = () => state.list('nodes').map((node) => [node.drained, node.master_candidate, node.returns]);
  const down = [true, false, 'undrained'];
  assert.deepEqual(roles(), [down, down, [false, true, 'undrained']]);
  for (const uuid of all) accept(state, boots(uuid));
  assert.deepEqual(roles(), Array(3).fill([false, true, undefined]));
});

test('a node that was drained before its shutdown stays drained', () => {
  const drain: Command = { type: 'node-set', time, uuid: 'node-2', changes: { drained: true } };
  const node = stateWith(...three_nodes, drain, goingDown('node-2'), boots('node-2')).get('nodes', 'node-2')!;
  assert.deepEqual([node.drained, node.returns], [true, undefined]);
});

for (const [how, end] of [
  ['a boot', boots('node-1')],
  ['a restart of the service', { type: 'node-returned', time, uuid: 'node-1', boot: 1 }],
  ['an undrain', { type: 'node-set', time, uuid: 'node-1', changes: { drained: false } }],
  [
    'a fence confirmation',
    { type: 'node-word', time, uuid: 'node-1', vouch: { boot: 1, by: 'root', text: '' } },
  ],
] as const)
  test(`${how} ends the wait of a stopped guest for its host`, () => {
    const state = stateWith(...three_nodes, instanceAdd('web'), stopping('node-1'));
    const waits = () => waitsForHost(state.get('instances', 'instance-web')!, state.get('nodes', 'node-1')!);
    assert.equal(waits(), true);
    accept(state, end);
    assert.equal(waits(), false);
  });

test('a shutdown that is recorded after the reboot is refused', () => {
  const state = stateWith(...three_nodes, boots('node-2'));
  for (const command of [goingDown, stopping, leaving])
    refuses(state, command('node-2'), 'stale', /is in boot 2/);
});

test('only the host that ends the quorum disarms the others, until a majority stays again', () => {
  const state = stateWith(...three_nodes, leaving('node-3'));
  const disarmed = () => state.get('nodes', 'node-1')!.disarmed;
  assert.equal(disarmed(), undefined);
  accept(state, leaving('node-2'));
  const armed: Command = { type: 'node-armed', time, uuid: 'node-1', id: disarmed()! };
  accept(state, rearm);
  refuses(state, armed, 'stale', /cannot be armed/);
  refuses(state, toLevel4, 'in-use', /hosts that are shutting down/);
  accept(state, boots('node-2'));
  accept(state, rearm);
  assert.equal(isDisarmInEffect(state.get('meta', 'meta'), disarmed()), false);
  assert.notEqual(disarmed(), undefined);
  accept(state, armed);
  assert.equal(disarmed(), undefined);
});

test('a late report of being armed does not end the next disarming', () => {
  const state = stateWith(...three_nodes, leaving('node-3'), leaving('node-2', 'first'));
  const id = state.get('nodes', 'node-1')!.disarmed!;
  accept(state, { type: 'node-returned', time, uuid: 'node-2', boot: 1 });
  for (const command of [rearm, leaving('node-2', 'second')]) accept(state, command);
  accept(state, { type: 'node-armed', time, uuid: 'node-1', id });
  assert.ok(isDisarmInEffect(state.get('meta', 'meta'), state.get('nodes', 'node-1')!.disarmed));
});

test('a node that is shutting down gets no instance', () => {
  refuses(
    stateWith(...three_nodes, stopping('node-1')),
    instanceAdd('web'),
    'denied',
    /node1 is shutting down/,
  );
});

test('below feature level 5 a boot leaves the marks, as it does on hosts of earlier releases', () => {
  const changes = { drained: true, returns: 'undrained' } as const;
  const state = stateWith(
    ...three_nodes,
    toLevel4,
    { type: 'node-set', time, uuid: 'node-2', changes },
    boots('node-2'),
  );
  assert.equal(state.get('nodes', 'node-2')!.returns, 'undrained');
});
