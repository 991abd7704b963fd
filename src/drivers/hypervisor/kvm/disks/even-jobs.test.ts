/**
 * Tests with a real QEMU that a mirror job skips the existing data only if the secondary replica is known to
 * have it.
 */
import assert from 'node:assert/strict';
import { rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { FakeExport } from '../../../../gate/testing/fake-export.ts';
import { needsQemu } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import { guestFiles } from '../guest-directory.ts';
import { withMonitor } from '../guest-monitor.ts';
import { setUp, stateOn } from '../testing/migration.ts';

const skip = await needsQemu();
const size_bytes = 1 << 20;
const timeout_ms = 30_000;
const uuid = '22222222-2222-3333-4444-555555555555';

/** Starts a guest, and creates an empty disk that is not attached to it yet. */
async function start(t: TestContext) {
  const { source, guest } = await setUp(t);
  const { name } = guest;
  const { mirror, hotplug } = source.driver;
  const files = guestFiles(source.dir, name);
  const [path, socket] = [join(source.dir, 'empty'), join(source.dir, 'gate')];
  await writeFile(path, Buffer.alloc(size_bytes));
  async function serve(bytes: number): Promise<FakeExport> {
    await rm(socket, { force: true });
    const secondary = await FakeExport.start(socket, bytes, uuid);
    t.after(() => secondary.close());
    return secondary;
  }
  const disk = { path, uuid, mode: 'rw' } as const;
  const job = async () => (await mirror.jobs(name))[0]!;
  return {
    source,
    files,
    serve,
    job,
    secondary: await serve(size_bytes),
    plugUnmirrored: () => hotplug.plug(name, { disks: [disk], nics: [] }),
    plug: () =>
      hotplug.plug(name, {
        disks: [{ ...disk, mirror: { socket, size_bytes, epoch: 3, even: true } }],
        nics: [],
      }),
    grow: () => mirror.grow(name, uuid, 2 * size_bytes),
    renew: () => mirror.renew(name, uuid, 4, size_bytes),
    until: (state: string) => waitFor(state, timeout_ms, async () => (await job()).state === state),
    write: () =>
      withMonitor(files, timeout_ms, async (client) => {
        const devices = (await client.execute('query-block', undefined, timeout_ms)) as { qdev: string }[];
        const line = `qemu-io -d ${devices.at(-1)!.qdev} "write -P 7 0 4k"`;
        await client.execute('human-monitor-command', { 'command-line': line }, timeout_ms);
      }),
  };
}

async function watchEvents(t: TestContext, files: { reset_qmp: string }) {
  const events: string[] = [];
  const watcher = connect(files.reset_qmp)
    .on('data', (chunk) =>
      events.push(...(String(chunk).match(/return|STOP|RESUME|aborting|created/g) ?? [])),
    )
    .on('error', () => undefined);
  t.after(() => watcher.destroy());
  watcher.write('{"execute":"qmp_capabilities"}\n');
  await waitFor('the second monitor', timeout_ms, () => events.shift() === 'return');
  return events;
}

test('the job of a replaced replica ends only while the guest is paused', { skip }, async (t) => {
  const { files, plug, until, renew } = await start(t);
  await plug();
  await until('in-sync');
  const events = await watchEvents(t, files);
  await renew();
  await until('in-sync');
  assert.deepEqual([...new Set(events)], ['STOP', 'aborting', 'RESUME', 'created']);
});

test('a mirror job is invalid if its hotplugged disk was written before it', {
  skip,
}, async (t) => {
  const { plugUnmirrored, write, plug, job } = await start(t);
  await plugUnmirrored();
  await write();
  await plug();
  assert.equal((await job()).since, 0);
});

test('growing a disk pauses the guest between two mirror jobs, copies nothing, and keeps the epoch', {
  skip,
}, async (t) => {
  const { source, files, plug, until, serve, grow, write, job } = await start(t);
  await plug();
  await until('in-sync');
  const larger = await serve(2 * size_bytes);
  larger.content.fill(9);
  const events = await watchEvents(t, files);
  await grow();
  await until('in-sync');
  await write();
  assert.deepEqual([...new Set(events)], ['STOP', 'aborting', 'created', 'RESUME']);
  assert.deepEqual([larger.content[0], larger.content[size_bytes - 1]], [7, 9]);
  const after = await job();
  assert.deepEqual([after.since, after.size_bytes, await stateOn(source)], [3, 2 * size_bytes, 'running']);
});

test('a job that has something left to copy is not replaced', { skip }, async (t) => {
  const { source, secondary, plug, until, serve, grow, write, job } = await start(t);
  await plug();
  await until('in-sync');
  secondary.behaviour = 5;
  await write();
  await until('stopped');
  await serve(2 * size_bytes);
  await grow();
  assert.deepEqual([(await job()).size_bytes, await stateOn(source)], [size_bytes, 'running']);
});

test('if the new job cannot begin, the guest continues without one', { skip }, async (t) => {
  const { source, secondary, plug, until, grow, job } = await start(t);
  await plug();
  await until('in-sync');
  await rm(join(source.dir, 'gate'));
  await assert.rejects(grow());
  assert.deepEqual([(await job()).state, await stateOn(source), secondary.sessions], ['none', 'running', 1]);
});
