/** A running QEMU moves its disk to Ceph and back, as in a live conversion. */
import assert from 'node:assert/strict';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setUp } from '../../src/drivers/hypervisor/kvm/testing/migration.ts';
import type { GuestDisk } from '../../src/drivers/hypervisor/types.ts';
import { waitUntil } from '../cluster/support.ts';
import { ceph_user, isolateFromRealCeph, whyNoCeph, withCeph } from './support/ceph.ts';

const skip = await whyNoCeph();
if (!skip) await isolateFromRealCeph();

test('a guest that keeps writing moves to an image and back to a file', { skip }, async (t) => {
  const ceph = await withCeph(t);
  const { source, guest } = await setUp(t, 'write');
  const moves = source.driver.diskMoves;
  const first = guest.disks[0]!;
  const image: GuestDisk = { path: `rbd:rbd/a:id=${ceph_user}`, uuid: 'a', mode: 'rw', shared: true };
  const last: GuestDisk = { path: join(source.dir, 'b'), uuid: 'b', mode: 'rw' };
  await ceph.run('rbd', 'create', '--size', '1', 'a');
  writeFileSync(last.path, '');
  truncateSync(last.path, 1 << 20);
  for (const [from, to] of [
    [first, image],
    [image, last],
  ] as const) {
    await moves.begin(guest.name, new Map([[from.uuid, to]]));
    await waitUntil(async () => (await moves.progress(guest.name)).ready, 'the copy');
    await moves.join(guest.name);
    assert.equal(await moves.settle(guest.name, [to.uuid], 'new'), true);
  }
  assert.match(await ceph.run('rbd', 'status', 'a'), /Watchers: none/);
  const before = readFileSync(last.path);
  assert.deepEqual(before.subarray(0, 512), readFileSync(first.path).subarray(0, 512));
  await waitUntil(() => !readFileSync(last.path).equals(before), 'a write to the new file');
});
