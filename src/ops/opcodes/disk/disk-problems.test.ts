import assert from 'node:assert/strict';
import test from 'node:test';
import { instanceAdd, now, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { diskProblems } from './disk-problems.ts';

test('a full disk and a copy that could not be written are named, with the node and the reason', () => {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: now, changes: { enabled_disk_templates: ['mirror'] } },
    { ...command, disks: command.disks.map((disk) => ({ ...disk, mirror })) },
  );
  const instance = state.get('instances', 'instance-web1')!;
  const guest = { name: 'web1', uuid: instance.uuid, epoch: 1, state: 'paused', memory_mib: 1, vcpus: 1 };
  const copied = { disk: 'disk-web1', left_bytes: 1 };
  assert.deepEqual(diskProblems(state, instance, undefined), []);
  assert.deepEqual(diskProblems(state, instance, { guests: [guest], mirrors: [copied] }), []);
  const troubles = diskProblems(state, instance, {
    guests: [{ ...guest, full_disks: [0] }],
    mirrors: [{ ...copied, problem: 'input/output error' }],
  });
  assert.equal(troubles.length, 2);
  assert.match(
    troubles[0]!,
    /^is paused because there is no free space for disk\/0 on node node1: it resumes automatically/,
  );
  assert.match(troubles[1]!, /disk\/0, because node node2 could not write it \(input\/output error\)/);
});
