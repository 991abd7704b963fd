import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { GuestDisk } from '../../types.ts';
import { FailedWrites } from './failed-writes.ts';

/** Each sample lists the completed writes, the failed writes and the failed reads. They are 10 s apart. */
function isFailingAfter(samples: string, changes = {}) {
  const watch = new FailedWrites();
  const disks = [{ uuid: 'a', mode: 'rw', ...changes } as GuestDisk];
  for (const [index, text] of samples.split(' ').entries()) {
    const [wr_operations, failed_wr_operations, failed_rd_operations] = text.split('/').map(Number);
    const stats = { wr_operations, failed_wr_operations, failed_rd_operations };
    watch.sample(index * 10_000, disks, [{ qdev: '/machine/peripheral/dev-disk0/virtio-backend', stats }]);
  }
  return watch.is_failing;
}

test('a disk is failing if its writes have failed and none has succeeded for 15 s', () => {
  assert.equal(isFailingAfter('5/0 5/1 5/2'), false);
  assert.equal(isFailingAfter('5/0 5/1 5/1 5/1'), true);
  assert.equal(isFailingAfter('5/0 5/1 5/2 5/3 6/4'), false);
});

test('a failed write that may have been retried successfully counts only after another error', () => {
  assert.equal(isFailingAfter('5/0 6/1 6/1 6/1 6/1'), false);
  assert.equal(isFailingAfter('5/0 6/1 6/1/1 6/1/1 6/1/1'), true);
});

test('an unreadable sector does not make a disk count as failing', () => {
  assert.equal(isFailingAfter('5/0 5/0/1 5/0/2 5/0/3 5/0/4'), false);
});

test('read-only and mirrored disks are not watched', () => {
  for (const changes of [{ mode: 'ro' }, { mirror: {} }])
    assert.equal(isFailingAfter('5/0 5/1 5/2 5/3', changes), false);
});

test('a write that failed before the watch began does not count against an idle disk', () => {
  assert.equal(isFailingAfter('900/1 900/1/1 900/1/1 900/1/1'), false);
  assert.equal(isFailingAfter('900/1 900/2 900/2 900/2'), true);
});
