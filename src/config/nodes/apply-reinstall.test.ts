/** Tests a reinstalled host that joins in place of node 1, and what it inherits from that node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import type { Instance } from '../model.ts';
import {
  accept,
  instanceAdd,
  nodeJoin,
  refuses,
  stateWith,
  submit,
  three_nodes,
  now as time,
  tokenAdd,
} from '../testing/fixtures.ts';

type State = ReturnType<typeof stateWith>;

const level = (feature_level: number): Command => ({ type: 'cluster-set', time, changes: { feature_level } });
const lost = (uuid: string): Command => ({
  type: 'node-health',
  time,
  uuid,
  health: 'lost',
  reason: '',
  if_boot: 1,
});
const confirmed: Command = {
  type: 'node-word',
  time,
  uuid: 'node-1',
  vouch: { boot: 1, by: 'root', text: '' },
};
const token = { ...tokenAdd('again'), replaces: 'node-1' } as Command;
const ready = [lost('node-1'), confirmed, token];
/** The reinstalled host has a new key and a different name. */
const join: Command = { ...nodeJoin(9, 'again'), life: 'life-1' };

function mirrored(name: string, nodes: readonly string[], changes: Partial<Instance> = {}): Command {
  const add = instanceAdd(name, 'mirror', { primary_node: nodes[0]!, ...changes });
  const mirror = { nodes, epoch: 1, in_sync: [nodes[0]!], since: 1 };
  return { ...add, disks: add.disks.map((disk) => ({ ...disk, mirror })) };
}

const inSync = (name: string): Command => ({
  type: 'mirror-in-sync',
  time,
  uuid: `instance-${name}`,
  if_epoch: 1,
  disk: `disk-${name}`,
  if_disk_epoch: 1,
});

const clusterWith = (...commands: readonly Command[]): State =>
  stateWith(
    ...three_nodes,
    { type: 'cluster-set', time, changes: { enabled_disk_templates: ['mirror', 'file'] } },
    ...commands,
  );

const placeOf = (state: State, name: string) => [
  state.get('instances', `instance-${name}`)!.owner.node,
  state.get('disks', `disk-${name}`)!.mirror!.in_sync,
];

test('it gets the name and the instances, but not the key, the vote or the epochs', () => {
  const secondary: Command = {
    type: 'node-set',
    time,
    uuid: 'node-1',
    changes: { secondary_ip: '203.0.113.1' },
  };
  const state = clusterWith(instanceAdd('files', 'file'), secondary, ...ready);
  const answer = { uuid: 'node-9', member: 4, name: 'node1' };
  assert.deepEqual(accept(state, join), answer);
  assert.deepEqual(accept(state, join), answer, 'a retry gets the same answer');
  const { peer_id, secondary_ip, word, boot } = state.get('nodes', 'node-9')!;
  assert.deepEqual([peer_id, secondary_ip, word], ['peer-9', '203.0.113.1', undefined]);
  const { owner, primary_node } = state.get('instances', 'instance-files')!;
  assert.deepEqual([owner.node, primary_node, owner.boot < boot], ['node-9', 'node-9', true]);
  assert.doesNotMatch(
    JSON.stringify([...state.entries()].filter(({ table }) => table !== 'tokens' && table !== 'failovers')),
    /"(node|peer)-1"/,
  );
});

test('the node must be confirmed off when the token is created, and still when it is used', () => {
  const state = clusterWith(lost('node-1'));
  refuses(state, token, 'in-use', /not confirmed to be powered off/);
  for (const command of [confirmed, token]) accept(state, command);
  accept(state, { type: 'node-boot', time, uuid: 'node-1', boot: 2 });
  refuses(state, join, 'in-use', /not confirmed to be powered off/);
  refuses(clusterWith(confirmed, token), join, 'in-use', /not known to be down/);
});

test('a place is given away once', () => {
  const state = clusterWith(...ready, { ...token, id: 'second' } as Command, join);
  refuses(state, { ...nodeJoin(8, 'second'), life: 'life-1' }, 'denied', /removed or replaced/);
  refuses(state, { ...nodeJoin(8, 'again'), life: 'life-1' }, 'denied', /used by another host/);
});

test('its replicas count only where no other good one is at hand', () => {
  const state = clusterWith(
    mirrored('only', ['node-1', 'node-2']),
    mirrored('second', ['node-2', 'node-1']),
    inSync('second'),
    mirrored('stopped', ['node-1', 'node-2'], { admin_state: 'down' }),
    inSync('stopped'),
    mirrored('orphan', ['node-3', 'node-1']),
    inSync('orphan'),
    lost('node-3'),
    mirrored('failed', ['node-2', 'node-1']),
    inSync('failed'),
    { type: 'mirror-failed', time, uuid: 'instance-failed', if_epoch: 1, disk: 'disk-failed' },
    ...ready,
    join,
  );
  assert.deepEqual(placeOf(state, 'only'), ['node-9', ['node-9']]);
  assert.deepEqual(placeOf(state, 'second'), ['node-2', ['node-2']]);
  assert.deepEqual(placeOf(state, 'stopped'), ['node-2', ['node-2']]);
  assert.deepEqual(placeOf(state, 'orphan'), ['node-3', ['node-3', 'node-9']]);
  assert.deepEqual(placeOf(state, 'failed'), ['node-2', ['node-2', 'node-9']]);
  for (const { mirror } of state.list('disks'))
    assert.deepEqual([mirror!.epoch > 1, mirror!.stale], [true, undefined]);
});

test('a guest that can fail over must do so first', () => {
  const state = clusterWith(mirrored('web', ['node-1', 'node-2']), inSync('web'), ...ready);
  refuses(state, join, 'in-use', /skein instance failover web/);
});

test('it needs feature level 5, and a downgrade revokes the token', () => {
  const state = clusterWith(...ready, level(4));
  assert.equal(state.get('tokens', 'again'), undefined);
  refuses(state, token, 'invalid', /needs feature level 5/);
});

test('it waits for a job that is working on one of the instances', () => {
  const locks = [{ name: 'instance/files', exclusive: true }];
  const job: Command = { type: 'job-start', time, job: 1, locks };
  const state = clusterWith(instanceAdd('files', 'file'), ...ready, submit('request-1'), job);
  refuses(state, join, 'in-use', /instance files of node node1 is in use by job 1/);
});
