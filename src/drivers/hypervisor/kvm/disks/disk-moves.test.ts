import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdir, readFile, readlink, realpath, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { runCommand } from '../../../process/run-command.ts';
import { loopDevice, without_loop_devices } from '../../../testing/loop-device.ts';
import { needsQemu } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { GuestDisk } from '../../types.ts';
import { guestFiles } from '../guest-directory.ts';
import { withMonitor } from '../guest-monitor.ts';
import { setUp, stateOn, ticks } from '../testing/migration.ts';

const skip = await needsQemu();
const mib = 1 << 20;

/** A guest that keeps writing to its first disk. Its second disk is read-only. */
async function rig(t: TestContext) {
  const sides = await setUp(t, 'write');
  const { source, guest } = sides;
  const { name } = guest;
  const volume = async (uuid: string, more: Partial<GuestDisk> = {}): Promise<GuestDisk> => {
    const path = join(source.dir, uuid);
    await writeFile(path, '');
    await truncate(path, mib);
    return { path, uuid, mode: 'rw', ...more };
  };
  const old = [guest.disks[0]!, await volume('constant', { mode: 'ro' })] as const;
  await writeFile(old[1].path, randomBytes(4096), { flag: 'r+' });
  await source.driver.hotplug.plug(name, { disks: [old[1]], nics: [] });
  const moves = source.driver.diskMoves;
  const qmp = (command: string, args?: Record<string, unknown>) =>
    withMonitor(guestFiles(source.dir, name), 5_000, (client) => client.execute(command, args, 5_000));
  return {
    ...sides,
    name,
    old,
    moves,
    volume,
    qmp,
    async copy(from: readonly GuestDisk[], to: readonly GuestDisk[]): Promise<void> {
      await moves.begin(name, new Map(from.map(({ uuid }, at) => [uuid, to[at]!])));
      await waitFor('the copy', 20_000, async () => (await moves.progress(name)).ready);
    },
    /** Writes through the guest's device, and returns for each volume whether it has received the write. */
    async reached(byte: number, ...volumes: readonly GuestDisk[]): Promise<readonly boolean[]> {
      const line = `qemu-io -d /machine/peripheral/dev-disk12/virtio-backend "write -P ${byte} 512k 4k"`;
      assert.equal(await qmp('human-monitor-command', { 'command-line': line }), '');
      return await Promise.all(volumes.map(async ({ path }) => (await readFile(path))[mib / 2] === byte));
    },
    async open(...volumes: readonly GuestDisk[]): Promise<readonly boolean[]> {
      const dir = `/proc/${(await source.driver.list())[0]!.pid}/fd`;
      const paths = await Promise.all(
        (await readdir(dir)).map((fd) => readlink(join(dir, fd)).catch(() => '')),
      );
      return volumes.map(({ path }) => paths.includes(path));
    },
  };
}

test('a guest writes to both volumes until the move keeps one, and can migrate afterwards', {
  skip,
}, async (t) => {
  const { source, target, guest, name, old, moves, volume, copy, reached, open } = await rig(t);
  const first = [await volume('a0'), await volume('a1')] as const;
  await copy(old, first);
  await moves.join(name);
  assert.deepEqual(await reached(1, old[0], first[0]), [true, true]);
  await assert.rejects(source.driver.describe(name), /being converted/);
  assert.equal(await moves.settle(name, ['of another conversion'], 'old'), false);
  await moves.settle(name, ['a0', 'a1'], 'old');
  assert.deepEqual(
    [await reached(2, old[0], first[0]), await open(...first)],
    [
      [true, false],
      [false, false],
    ],
  );

  let from: readonly GuestDisk[] = old;
  for (const [round, more] of [{ shared: true }, {}].entries()) {
    const to = [await volume(`b${round}`, more), await volume(`c${round}`, more)] as const;
    // Each call is made twice, as by an agent that has restarted.
    for (const _again of [1, 2]) {
      await copy(from, to);
      await moves.join(name);
    }
    await moves.settle(name, [to[0].uuid, to[1].uuid], 'new');
    assert.deepEqual(
      [await reached(3 + round, from[0]!, to[0]), await open(...from)],
      [
        [false, true],
        [false, false],
      ],
    );
    assert.deepEqual(await readFile(to[1].path), await readFile(old[1].path));
    assert.ok((await stat(to[1].path)).blocks * 512 < mib / 2, 'the copy is sparse');
    await ticks(source, guest);
    from = to;
  }

  await target.driver.migration.receive(
    { ...(await source.driver.describe(name)), epoch: 2 },
    false,
    '127.0.0.1',
    0,
  );
  const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: false, capabilities: [] };
  await source.driver.migration.send(
    name,
    await target.driver.migration.endpoint(name),
    limits,
    () => undefined,
    t.signal,
  );
  await target.driver.migration.arrive(name, 10_000, new Map());
  await target.driver.resume(name);
  await ticks(target, guest);
});

test('an interrupted disk copy can be repeated, and a guest that fencing paused stays paused', {
  skip,
}, async (t) => {
  const { source, name, old, moves, volume, qmp, copy, reached } = await rig(t);
  const to = [await volume('a0'), await volume('a1')] as const;
  await copy(old, to);
  // This is what an agent leaves if it dies in the middle of `join`.
  await qmp('block-job-cancel', { device: 'move-disk12' });
  await waitFor('the end of the job', 10_000, async () =>
    JSON.stringify(await qmp('query-jobs')).includes('concluded'),
  );
  assert.deepEqual(await reached(7, old[0], to[0]), [true, false]);
  await assert.rejects(moves.join(name), /ended too early/);
  await assert.rejects(moves.settle(name, ['a0'], 'new'), /does not write to its new volume/);
  assert.equal(await stateOn(source), 'running');
  await source.driver.pause(name, 10_000);
  await copy(old, to);
  await moves.join(name);
  await moves.settle(name, ['a0'], 'new');
  assert.equal(await stateOn(source), 'paused');
  assert.deepEqual(await readFile(to[0].path), await readFile(old[0].path));
});

test("an error of the new volume fails the copy, or the guest's write once both volumes are in use", {
  skip: skip || without_loop_devices,
}, async (t) => {
  const { source, guest, name, old, moves, volume, qmp, copy } = await rig(t);
  const path = await realpath((await loopDevice(t, Buffer.alloc(mib))).path);
  const to = [{ path, uuid: 'device', mode: 'rw', shared: true } as const, await volume('a1')];
  const set = (option: string) => runCommand(['blockdev', option, path], { timeout_ms: 30_000 });
  const failedWrites = async () =>
    /"failed_wr_operations":[1-9]/.test(JSON.stringify(await qmp('query-blockstats')));
  try {
    await copy(old, to);
    await set('--setro');
    await waitFor('the failure', 10_000, () =>
      moves.progress(name).then(
        () => false,
        () => true,
      ),
    );
    await assert.rejects(moves.join(name), /new storage has failed: Operation not permitted/);
    await moves.settle(name, ['device'], 'old');
    await ticks(source, guest);
    assert.equal(await failedWrites(), false);
    await set('--setrw');
    await copy(old, to);
    await moves.join(name);
    await set('--setro');
    await waitFor('a failed write', 10_000, failedWrites);
    await moves.settle(name, ['device'], 'old');
  } finally {
    await set('--setrw');
  }
});
