/**
 * Tests which writes of zeros the secondary's gate skips. The fake export keeps its data in memory, so it
 * shows which writes were passed on.
 */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { it } from 'node:test';
import { request } from '../drivers/mirror/gate/testing/nbd-bytes.ts';
import { waitFor } from '../drivers/testing/wait-for.ts';
import { fast_path_problem } from './fast-path.ts';
import { gate_limits } from './limits.ts';
import { identity, Rig, size_bytes, timeout_ms } from './testing/rig.ts';

const test = (name, run) => it(name, { skip: fast_path_problem ?? false }, run);
const { disk, epoch } = identity;
const quarter = size_bytes / 4;

/** Sets up a sparse replica file whose only data is the last byte of its second quarter. */
async function start(t, compares) {
  const rig = await Rig.joined(t);
  const fd = fs.openSync(rig.path('image'), 'w');
  fs.writeSync(fd, 'x', 2 * quarter - 1);
  fs.ftruncateSync(fd, size_bytes);
  fs.closeSync(fd);
  await rig.replica.ask('file', { role: 'replica', disk, path: rig.path('image') });
  await rig.replica.ask('compare', { role: 'replica', disk, on: compares });
  return { rig, qemu: rig.qemu() };
}

test('zeros are skipped only within a hole of a replica that may be compared', async (t) => {
  for (const [compares, expected] of [
    [true, 1],
    [false, 4],
  ]) {
    const { rig, qemu } = await start(t, compares);
    rig.storage.behaviour = 'hold';
    const skipped = [];
    for (const at of [3, 0, 1, 2]) void qemu.zero(at * quarter, quarter).then(() => skipped.push(at));
    await waitFor('all requests', timeout_ms, () => skipped.length + rig.storage.held.length === 4);
    assert.deepEqual([rig.storage.held.length, skipped.includes(1)], [expected, false]);
  }
});

test('zeros that wait behind an incomplete write do not keep the replica from being fenced', async (t) => {
  const { rig, qemu } = await start(t, true);
  await qemu.flush();
  const zeros = request({ type: 'write_zeroes', handle: 8n, offset: quarter, length: quarter });
  const write = request({
    type: 'write',
    handle: 9n,
    data: Buffer.alloc(2 * gate_limits.max_collected_bytes),
  });
  qemu.raw(Buffer.concat([zeros, write.subarray(0, -1)]));
  await waitFor(
    'the write',
    timeout_ms,
    async () => (await rig.replica.ask('status')).disks[0].bytes_received > write.length,
  );
  qemu.close();
  assert.equal((await rig.fence(epoch)).unsettled, false);
});
