import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, open, readFile, stat, truncate, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { createUserNetworkDriver } from '../../../network/user.ts';
import { freezableDirectory } from '../../../testing/freezable-directory.ts';
import { without_loop_devices } from '../../../testing/loop-device.ts';
import { needsQemu, needsRoot } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { DriverError } from '../../../types.ts';
import type { MigrationLimits } from '../../types.ts';
import { bootSector } from '../host/boot-sector.ts';
import { createKvmDriver } from '../kvm-driver.ts';
import { consoleOf, type Rig, setUp, stateOn, ticks } from '../testing/migration.ts';

const skip = await needsQemu();
const limits: MigrationLimits = { bandwidth_mib_s: 0, downtime_ms: 300, live: true, capabilities: [] };
const never = new AbortController().signal;
const nothing = () => undefined;
const loopback = '127.0.0.1';

test('a migrated guest is paused on the source, and resumes on the target without a reboot', {
  skip,
}, async (t) => {
  const { source, target, guest, copy } = await setUp(t);
  assert.match(String(copy.hvparams['machine_version']), /^pc-i440fx-\d/);
  await target.driver.migration.receive(copy, false, loopback, 0);
  await target.driver.migration.receive(copy, false, loopback, 0); // Repeating the call changes nothing.
  const door = await target.driver.migration.endpoint(guest.name);
  assert.equal(await stateOn(target), 'paused');

  await assert.rejects(target.driver.start(copy, { paused: false }), /is waiting for an incoming migration/);
  const sent = await source.driver.migration.send(guest.name, door, limits, nothing, never);
  assert.ok(sent.sent_bytes > 0);
  assert.equal(await stateOn(source), 'paused');
  // An agent that died at this point would repeat the call.
  await source.driver.migration.send(guest.name, door, limits, nothing, never);
  assert.equal(await target.driver.migration.loadProblem!(guest.name, 10_000), null);
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  assert.equal(await stateOn(target), 'paused', 'nothing runs before somebody says so');

  await target.driver.resume(guest.name);
  assert.equal(await stateOn(target), 'running');
  await ticks(target, guest);
  assert.doesNotMatch(await consoleOf(target, guest), /BOOTED/, 'it did not begin anew');
  await target.driver.start(copy, { paused: false }); // The guest now counts as normally started.
  assert.ok(!existsSync(join(target.dir, guest.name, 'migration-key')), 'the key is forgotten');
  await source.driver.stop(guest.name, 0);
  await source.driver.cleanup(guest.name);
  await ticks(target, guest);
});

test('a target that cannot load the state is reported, and the guest resumes on the source', {
  skip,
}, async (t) => {
  const { source, target, guest, copy } = await setUp(t);
  // The state of the devices is sent last, so the source has sent everything by the time the target notices
  // that it lacks a device.
  await target.driver.migration.receive(
    { ...copy, hvparams: { ...copy.hvparams, kvm_extra: '-machine vmport=off,i8042=off' } },
    false,
    loopback,
    0,
  );
  const door = await target.driver.migration.endpoint(guest.name);
  // Like a network's buffers, the relay accepts the source's last bytes even if the target QEMU has already
  // exited.
  const relay = createServer((near) => {
    const far = connect(door.port, loopback).on('error', nothing);
    near
      .on('error', nothing)
      .on('data', (bytes) => far.write(bytes))
      .on('end', () => far.end());
    far.pipe(near, { end: false });
  });
  await once(relay.listen(0, loopback), 'listening');
  t.after(() => relay.close());
  await source.driver.migration.send(
    guest.name,
    { ...door, port: relay.address().port },
    limits,
    nothing,
    never,
  );
  assert.match(
    (await target.driver.migration.loadProblem!(guest.name, 20_000)) ?? '',
    /QEMU exited.*load of migration failed/s,
  );
  assert.equal(await source.driver.migration.abort(guest.name), 'paused');
  await source.driver.resume(guest.name);
  await ticks(source, guest);
});

test('a guest resumes on the source after a rollback, and can migrate again', { skip }, async (t) => {
  const { source, target, guest, copy } = await setUp(t);
  await target.driver.migration.receive(copy, false, loopback, 0);
  await source.driver.migration.send(
    guest.name,
    await target.driver.migration.endpoint(guest.name),
    limits,
    nothing,
    never,
  );
  await target.driver.stop(guest.name, 0);
  assert.equal(await source.driver.migration.abort(guest.name), 'paused');
  await source.driver.resume(guest.name);
  await ticks(source, guest);

  // A second attempt must not mistake the status "completed" of the first for its own.
  await target.driver.cleanup(guest.name);
  await target.driver.migration.receive({ ...copy, epoch: 3 }, false, loopback, 0);
  await source.driver.migration.send(
    guest.name,
    await target.driver.migration.endpoint(guest.name),
    limits,
    nothing,
    never,
  );
  assert.equal(await stateOn(source), 'paused');
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  await target.driver.resume(guest.name);
  await ticks(target, guest);
});

test('a migration with the wrong key fails, and the guest keeps running', { skip }, async (t) => {
  const { source, target, guest, copy } = await setUp(t);
  await target.driver.migration.receive(copy, false, loopback, 0);
  const door = await target.driver.migration.endpoint(guest.name);
  const wrong = { ...door, key: 'ab'.repeat(32) };
  await assert.rejects(
    source.driver.migration.send(guest.name, wrong, limits, nothing, never),
    /migration failed/,
  );
  assert.equal(await source.driver.migration.abort(guest.name), 'running');
  await ticks(source, guest);
});

test('a canceled migration ends, and the guest keeps running', { skip }, async (t) => {
  const { source, target, guest, copy } = await setUp(t);
  await target.driver.migration.receive(copy, false, loopback, 0);
  const door = await target.driver.migration.endpoint(guest.name);
  const end = new AbortController();
  // These limits are so tight that the migration never completes by itself.
  const slow = { ...limits, bandwidth_mib_s: 1, downtime_ms: 1 };
  const sending = source.driver.migration.send(guest.name, door, slow, () => end.abort(), end.signal);
  await assert.rejects(sending, /migration was canceled/);
  assert.equal(await source.driver.migration.abort(guest.name), 'running');
  await ticks(source, guest);
});

test('a migration times out if the target hangs in the handshake, and the guest keeps running', {
  skip: skip || needsRoot(),
}, async (t) => {
  const { source, guest } = await setUp(t);
  const silent = createServer((socket) => socket.on('error', () => socket.destroy()));
  await new Promise<void>((resolve) => silent.listen(0, loopback, resolve));
  t.after(() => silent.close());
  const { port } = silent.address() as AddressInfo;
  const door = { host: loopback, port, disks_port: null, key: 'ab'.repeat(32) };
  await assert.rejects(
    source.driver.migration.send(guest.name, door, limits, nothing, never),
    (error: DriverError) => error.code === 'timeout',
  );
  await ticks(source, guest);
  assert.equal(await source.driver.migration.abort(guest.name), 'running');
});

test('a host that expects no incoming migration refuses to give an endpoint', { skip }, async (t) => {
  const { source, guest } = await setUp(t);
  await assert.rejects(source.driver.migration.endpoint(guest.name), /not waiting for an incoming migration/);
});

const disk_bytes = 24 << 20;

/** Creates an empty disk of the full size, as a storage driver would. */
async function emptyDisk(path: string): Promise<void> {
  const file = await open(path, 'w');
  await file.truncate(disk_bytes);
  await file.close();
}

/** Sets up a guest with two local disks. `paths` has each disk's path on the source and on the target. */
async function setUpLocal(t: TestContext): Promise<Rig & { paths: readonly (readonly [string, string])[] }> {
  const rig = await setUp(t);
  const { source, target, guest } = rig;
  await source.driver.stop(guest.name, 0);
  await source.driver.cleanup(guest.name);
  const paths: (readonly [string, string])[] = [];
  for (const at of [0, 1]) {
    const own = join(source.dir, `disk${at}.img`);
    const copy = join(target.dir, `disk${at}.img`);
    const boot = bootSector('BOOTED\r\n', 'tick');
    await Promise.all([source, target].map(({ dir }) => mkdir(dir, { recursive: true })));
    await writeFile(own, Buffer.concat([boot, randomBytes(disk_bytes - boot.length)]));
    await emptyDisk(copy);
    paths.push([own, copy]);
  }
  const disks = paths.map(([path], at) => ({
    path,
    mode: 'rw' as const,
    uuid: `1111111${at}-2222-3333-4444-555555555555`,
  }));
  const local = { ...guest, epoch: 3, disks };
  await source.driver.start(local, { paused: false });
  await waitFor('boot', 20_000, async () => (await consoleOf(source, guest)).includes('BOOTED'));
  const described = await source.driver.describe(guest.name);
  const there = described.disks.map((disk, at) => ({ ...disk, path: paths[at]![1] }));
  return { ...rig, guest: local, copy: { ...described, epoch: 4, disks: there }, paths };
}

test('a migration copies the local disks, and then the memory', { skip }, async (t) => {
  const { source, target, guest, copy, paths } = await setUpLocal(t);
  await target.driver.migration.receive(copy, true, loopback, 0);
  await target.driver.migration.receive(copy, true, loopback, 0); // Repeating the call changes nothing.
  const seen = new Set<string>();
  const note = ({ what }: { readonly what: string }) => void seen.add(what);
  const door = await target.driver.migration.endpoint(guest.name);
  assert.ok(Number(door.disks_port) > 0);
  await source.driver.migration.send(guest.name, door, { ...limits, bandwidth_mib_s: 64 }, note, never);
  await source.driver.migration.send(guest.name, door, limits, note, never);
  assert.deepEqual([...seen], ['disks', 'memory']);
  assert.equal(await stateOn(source), 'paused');
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  await target.driver.resume(guest.name);
  await ticks(target, guest);
  await source.driver.stop(guest.name, 0);
  for (const [own, other] of paths)
    assert.ok((await readFile(own)).equals(await readFile(other)), `${other} is as ${own}`);
});

test('the holes of a disk stay holes, and replace what the target had there', { skip }, async (t) => {
  const { source, target, guest, copy, paths } = await setUpLocal(t);
  const [own, other] = paths[1]!;
  await truncate(own, 70_000);
  await truncate(own, disk_bytes);
  await writeFile(other, Buffer.alloc(disk_bytes, 7));
  await target.driver.migration.receive(copy, true, loopback, 0);
  const door = await target.driver.migration.endpoint(guest.name);
  await source.driver.migration.send(guest.name, door, limits, nothing, never);
  assert.ok((await readFile(own)).equals(await readFile(other)));
  const used_bytes = (await stat(other)).blocks * 512;
  assert.ok(used_bytes < disk_bytes / 4, `the copy takes ${used_bytes} bytes`);
});

test("a guest resumes before the rollback if the target's storage hangs at the switchover", {
  skip: skip || without_loop_devices,
}, async (t) => {
  const pool = await freezableDirectory(t);
  const { source, target, guest, copy } = await setUp(t, 'write');
  const path = join(pool.path, 'disk');
  await writeFile(path, Buffer.alloc(1 << 20));
  await target.driver.migration.receive({ ...copy, disks: [{ ...copy.disks[0], path }] }, true, loopback, 0);
  const endpoint = await target.driver.migration.endpoint(guest.name);
  // The guest writes several times while its memory is sent.
  const slow = { ...limits, bandwidth_mib_s: 1, downtime_ms: 100 };
  const freeze = ({ what }) => what === 'memory' && pool.freeze();
  await assert.rejects(source.driver.migration.send(guest.name, endpoint, slow, freeze, never));
  await ticks(source, guest);
});

test('a guest keeps running if the target dies during the disk copy, and can be sent again', {
  skip,
}, async (t) => {
  const { source, target, guest, copy, paths } = await setUpLocal(t);
  await target.driver.migration.receive(copy, true, loopback, 0);
  const door = await target.driver.migration.endpoint(guest.name);
  const slow = { ...limits, bandwidth_mib_s: 1 };
  const gone = () => void target.driver.stop(guest.name, 0);
  await assert.rejects(
    source.driver.migration.send(guest.name, door, slow, gone, never),
    /cannot send (the last changes of )?a disk/,
  );
  assert.equal(await source.driver.migration.abort(guest.name), 'running');
  await ticks(source, guest);

  const end = new AbortController();
  await target.driver.migration.receive({ ...copy, epoch: 5 }, true, loopback, 0);
  const again = await target.driver.migration.endpoint(guest.name);
  const ending = source.driver.migration.send(guest.name, again, slow, () => end.abort(), end.signal);
  await assert.rejects(ending, /migration was canceled/);
  await ticks(source, guest);
  await target.driver.stop(guest.name, 0);

  await target.driver.migration.receive({ ...copy, epoch: 6 }, true, loopback, 0);
  const third = await target.driver.migration.endpoint(guest.name);
  await source.driver.migration.send(guest.name, third, limits, nothing, never);
  // The migration is aborted after everything was sent, so the guest continues on its original disks.
  await target.driver.stop(guest.name, 0);
  assert.equal(await source.driver.migration.abort(guest.name), 'paused');
  await source.driver.resume(guest.name);
  await ticks(source, guest);
  assert.equal((await readFile(paths[0]![0])).length, disk_bytes);
});

test('an emulated guest is paused during its migration, and can resume after a cancellation', {
  skip,
}, async (t) => {
  const { source, target, guest, copy } = await setUp(t);
  const { dir: run_dir, keeper } = source;
  const network = new Map([['user', createUserNetworkDriver()]]);
  const careful = createKvmDriver({ run_dir, keeper, network, accel: 'tcg' });
  await target.driver.migration.receive(copy, false, loopback, 0);
  const door = await target.driver.migration.endpoint(guest.name);
  const end = new AbortController();
  const slow = { ...limits, bandwidth_mib_s: 1 };
  // Query the state only once. A second query would overtake the first and return the state from before.
  let state: Promise<string | undefined> | undefined;
  const look = () => {
    state ??= stateOn(source).finally(() => end.abort());
  };
  await assert.rejects(
    careful.migration.send(guest.name, door, slow, look, end.signal),
    /migration was canceled/,
  );
  assert.equal(await state, 'paused');
  assert.equal(await careful.migration.abort(guest.name), 'paused');
  await careful.resume(guest.name);
  await ticks(source, guest);
});

test('a failover replaces the process of an abandoned migration, and outlives its late kill', {
  skip,
}, async (t) => {
  const { source, target, guest, copy } = await setUp(t);
  await target.driver.migration.receive(copy, false, loopback, 0);
  await source.driver.stop(guest.name, 0);
  await target.driver.start({ ...guest, epoch: 3 }, { paused: false });
  await target.driver.stop(guest.name, 0, false, undefined, copy.epoch);
  await ticks(target, guest);
});
