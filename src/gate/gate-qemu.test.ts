/** Tests the disk gate between a real QEMU and a real qemu-storage-daemon, each in its own process. */
import assert from 'node:assert/strict';
import { randomFillSync } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createConnection } from 'node:net';
import test from 'node:test';
import { block_bytes } from '../drivers/mirror/gate/checksums.ts';
import { waitFor } from '../drivers/testing/wait-for.ts';
import { writeProblem } from '../node/local/mirror/write-problem.ts';
import { Lab, missingForLab, size_bytes, timeout_ms } from './testing/lab.ts';

const skip = await missingForLab('qemu-system-x86_64', 'qemu-storage-daemon');

/** Starts a guest that keeps writing, and waits until its two replicas are in sync. */
async function mirrored(lab: Lab): Promise<void> {
  const { socket } = await lab.startExport();
  await lab.tellReplica(1, socket);
  await lab.tellPrimary(1);
  await lab.startGuest();
  await waitFor('in sync', timeout_ms, () => lab.inSync());
}

/** Asserts that the number of acknowledged writes is still `done`, and that QEMU has seen no error. */
async function stillStalled(lab: Lab, done: number): Promise<void> {
  assert.deepEqual(await lab.acks(), { done, failed: 0 });
  assert.equal(lab.job_errors, 0);
}

test('writes wait for a killed replica until the release, and the replica resyncs when it returns', {
  skip,
}, async (t) => {
  const lab = await Lab.start(t);
  const first = await lab.startExport();
  await lab.tellReplica(1, first.socket);
  await lab.tellPrimary(1);
  await lab.startGuest();
  assert.ok(await lab.sameImages());

  first.process.kill('SIGKILL');
  const done = await lab.stalled();
  // Wait until the primary has tried to reconnect and was refused.
  await waitFor('refusals', timeout_ms, () => lab.primary.events.some(({ type }) => type === 'refused'));
  await stillStalled(lab, done);

  await lab.mode('release', 2);
  assert.ok((await lab.moreAcks(3)) < 1000);
  await waitFor('the job is told', timeout_ms, () => lab.job_errors > 0);
  assert.equal(await lab.inSync(), false);

  const second = await lab.startExport();
  await lab.tellReplica(2, second.socket);
  await lab.tellPrimary(2);
  const { withdrawn_epoch } = await lab.mode('relay', 2);
  assert.equal(withdrawn_epoch, 2);
  await lab.qemu.execute('block-job-resume', { device: 'm0' });
  const errors = lab.job_errors;
  await waitFor('in sync', timeout_ms, () => lab.inSync());
  await lab.moreAcks();
  assert.ok(await lab.sameImages());
  assert.equal(lab.job_errors, errors);
  await assert.rejects(lab.mode('release', 2), /which was withdrawn/);
  assert.equal((await lab.acks()).failed, 0);
});

test('the guest waits while the gate is dead, and continues when it restarts on the inherited socket', {
  skip,
}, async (t) => {
  const lab = await Lab.start(t);
  const first = await lab.startExport();
  await lab.tellReplica(1, first.socket);
  await lab.tellPrimary(1);
  await lab.startGuest();
  process.kill(lab.gate_pid, 'SIGKILL');
  await waitFor('its end', timeout_ms, () => lab.primary.closed);
  const before = (await lab.acks()).done;
  // Attempts to connect wait in the socket that the supervisor holds.
  const waiting = createConnection(lab.path('disk'));
  await once(waiting, 'connect');
  waiting.destroy();
  await lab.startPrimaryGate();
  const { done, failed } = await lab.acks();
  assert.ok(done <= before + 1 && failed === 0, `${before}, then ${done} acknowledged, ${failed} failed`);
  await lab.tellPrimary(1);
  await lab.moreAcks();
  assert.equal(lab.job_errors, 0);
  assert.ok(await lab.sameImages());
});

for (const [errno, problem] of [
  [5, 'input/output error'],
  [30, 'its file system is read-only'],
] as const)
  test(`while the replica's disk fails (${problem}), the guest waits and sees no error`, {
    skip,
  }, async (t) => {
    const lab = await Lab.start(t);
    await mirrored(lab);
    const bad = await lab.startExport({ 'inject-error': [{ event: 'pwritev', iotype: 'write', errno }] });
    await lab.tellReplica(1, bad.socket);
    const done = await lab.stalled();
    await waitFor('the error, more than once', timeout_ms, () => {
      const errors = lab.primary.events.filter(({ reason }) => writeProblem(reason) === problem);
      return errors.length >= 2;
    });
    await stillStalled(lab, done);
    const good = await lab.startExport();
    await lab.tellReplica(1, good.socket);
    await lab.moreAcks();
    assert.equal(lab.job_errors, 0);
    assert.ok(await lab.sameImages());
  });

test('a fenced replica gets no more writes, and none is acknowledged', { skip }, async (t) => {
  const lab = await Lab.start(t);
  await mirrored(lab);
  await lab.fence(1);
  const [, closed] = await lab.images();
  const done = await lab.stalled();
  await waitFor('refusals', timeout_ms, () => lab.primary.events.some(({ type }) => type === 'refused'));
  await stillStalled(lab, done);
  assert.ok((await lab.images())[1].equals(closed));
});

/** Fills both replicas with the same random data, except for one byte in each of three blocks. */
async function nearlySame(lab: Lab, error: object | null = null): Promise<void> {
  const [image] = await lab.images();
  await writeFile(lab.path('a.img'), randomFillSync(image, 1024));
  for (const at of [3 * block_bytes, 9 * block_bytes + 77, size_bytes - 1]) image[at]! ^= 1;
  await writeFile(lab.path('b.img'), image);
  await lab.tellReplica(1, (await lab.startExport(error && { 'inject-error': [error] })).socket);
  await lab.tellPrimary(1);
}

const sentBytes = async (lab: Lab) => Number((await lab.primary.disk())['bytes_sent']);

test('a resync by checksums sends only differing blocks while the guest writes', { skip }, async (t) => {
  const lab = await Lab.start(t);
  await nearlySame(lab);
  await lab.mode('release', 1);
  await lab.startGuest('BLOCK_JOB_ERROR');
  await lab.compare('primary', 'replica');
  await lab.mode('relay', 1);
  await lab.qemu.execute('block-job-resume', { device: 'm0' });
  await waitFor('in sync', timeout_ms, () => lab.inSync());
  const sent = await sentBytes(lab);
  t.diagnostic(`${sent} of ${size_bytes} bytes were sent`);
  // Besides the three differing blocks, the block that the guest writes is sent, possibly several times.
  assert.ok(sent > 3 * block_bytes && sent < 8 * block_bytes, `${sent} bytes were sent`);
  assert.ok(await lab.sameImages());
});

test('a resync by checksums copies everything if the replica has a read error', { skip }, async (t) => {
  const lab = await Lab.start(t);
  await nearlySame(lab, { event: 'read_aio', iotype: 'read', errno: 5, sector: 700 });
  await lab.compare('primary', 'replica');
  await lab.startGuest();
  assert.ok((await sentBytes(lab)) > size_bytes);
  assert.equal(lab.job_errors, 0);
  assert.ok(await lab.sameImages());
});
