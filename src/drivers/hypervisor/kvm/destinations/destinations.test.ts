/** Breaks the destinations of moves and captures under a real QEMU whose guest keeps writing. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCommand } from '../../../process/run-command.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { withSource } from '../../../storage/copy/reader.ts';
import { freezableDirectory } from '../../../testing/freezable-directory.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { without_loop_devices } from '../../../testing/loop-device.ts';
import { needsQemu } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import { guestFiles } from '../guest-directory.ts';
import { withMonitor } from '../guest-monitor.ts';
import { bootSector } from '../host/boot-sector.ts';
import { createKvmDriver } from '../kvm-driver.ts';
import { ticks } from '../testing/migration.ts';

const skip = (await needsQemu()) || without_loop_devices;
const mib = 1 << 20;
const timeout_ms = 3_000;
const run = (...argv: string[]) => runCommand(argv, { timeout_ms: 30_000 });
const tryTo = (...argv: string[]) => run(...argv).catch(() => undefined);

/** The new volume and the scratch files are on a file system of their own. */
async function rig(t: TestContext, destination_timeout_ms = timeout_ms) {
  const dir = await mkdtemp(join(tmpdir(), 'destination-'));
  const { path: pool, freeze } = await freezableDirectory(t);
  const old = join(dir, 'old');
  const keeper = createLocalProcessKeeper();
  keeper.onExit(({ name, signal, log_tail }) => {
    if (signal !== null && signal !== 'SIGKILL') t.diagnostic(`${name}: ${signal}: ${log_tail}`);
  });
  t.after(async () => {
    await keeper.close();
    await rm(dir, { recursive: true });
  });
  await writeFile(old, Buffer.concat([bootSector('BOOTED', 'write'), randomBytes(4 * mib - 512)]));
  const options = { run_dir: dir, scratch_dir: pool, keeper, network: new Map(), destination_timeout_ms };
  const driver = createKvmDriver({ ...options, accel: 'tcg' });
  const guest = guestSpec({ disks: [{ uuid: 'old', path: old, mode: 'rw' }], hvparams: { sandbox: true } });
  const { name } = guest;
  const files = guestFiles(dir, name);
  await driver.start(guest, { paused: false });
  await ticks({ dir, keeper, driver }, guest);
  const qmp = (command: string, args?: Record<string, unknown>) =>
    withMonitor(files, 30_000, (client) => client.execute(command, args, 30_000));
  const moves = driver.diskMoves;
  const { qdev } = (await qmp('query-block')).find((device) => /dev-disk/.test(device.qdev));
  /** QEMU's main loop waits for a `write`, but not for an `aio_write`. */
  const io = (command: string) =>
    qmp('human-monitor-command', { 'command-line': `qemu-io -d ${qdev} "${command}"` });
  return {
    driver,
    keeper,
    name,
    moves,
    dir,
    pool,
    old,
    io,
    freeze,
    signalDaemon: async (signal: string) =>
      process.kill(Number(await readFile(join(files.directory, 'daemon.pid'), 'utf8')), signal),
    async begin(bytes_per_s = 0, path = join(pool, 'new')) {
      await run('truncate', '--size', '4M', path);
      const volumes = new Map([['old', { uuid: 'new', path, mode: 'rw' }]]);
      await moves.begin(name, volumes, new Map([['new', bytes_per_s]]));
    },
    async copied() {
      await waitFor('the end of the copy', 30_000, () =>
        moves.progress(name).then(({ ready }) => ready, Boolean),
      );
      await moves.progress(name);
    },
    async assertWorks(path = old) {
      const byte = ((await readFile(path))[2 * mib] + 1) % 256;
      await io(`write -P ${byte} 2M 4k`);
      assert.equal((await readFile(path))[2 * mib], byte);
      await ticks({ dir, keeper, driver }, guest);
      assert.doesNotMatch(JSON.stringify(await qmp('query-blockstats')), /"failed_\w+":[1-9]/);
    },
  };
}

type Rig = Awaited<ReturnType<typeof rig>>;

const faults: readonly (readonly [string, (host: Rig) => unknown, RegExp])[] = [
  ['hangs', ({ freeze }) => freeze(), /has not answered for 3 s/],
  ['is full', ({ pool }) => tryTo('fallocate', '--length', '1G', join(pool, 'filler')), /No space left/],
  ['dies', ({ signalDaemon }) => signalDaemon('SIGKILL'), /has ended|Input\/output error/],
];

for (const [what, cause, reason] of faults) {
  test(`a move fails if its destination ${what}, and the guest can move elsewhere`, { skip }, async (t) => {
    const host = await rig(t);
    const { name, moves, dir } = host;
    await host.begin(mib / 2);
    await cause(host);
    // Nothing calls the driver meanwhile, as if the agent had died.
    await host.assertWorks();
    await assert.rejects(host.copied(), reason);
    await moves.settle(name, ['new'], 'old');
    await host.begin(0, join(dir, 'other'));
    await host.copied();
    await moves.join(name);
    await moves.settle(name, ['new'], 'new');
    await host.assertWorks(join(dir, 'other'));
  });

  test(`a capture fails if its scratch storage ${what}, and the guest continues`, { skip }, async (t) => {
    const host = await rig(t);
    const { name, driver } = host;
    await driver.capture.prepare(name, ['old']);
    await driver.capture.begin(name, null);
    const [capture] = await driver.capture.serve(name, { whole: false });
    await cause(host);
    await host.io('write 1M 3M');
    const source = { kind: 'uri', uri: '', capture } as const;
    await assert.rejects(withSource(source, t.signal, (from) => from.read(4 * mib, 0)));
    await driver.capture.end(name);
    await host.assertWorks();
    await driver.describe(name);
  });
}

test('a guest that is paused for the end of its move resumes if the destination hangs', {
  skip,
}, async (t) => {
  const host = await rig(t);
  await host.begin();
  await host.copied();
  await host.moves.open(host.name);
  host.freeze();
  await host.io('aio_write 3M 4k');
  await assert.rejects(host.moves.join(host.name), /has not answered/);
  await host.moves.settle(host.name, ['new'], 'old');
  await host.assertWorks();
});

test('a canceled move does not wait for the timeout of its hung destination', { skip }, async (t) => {
  const host = await rig(t, 600_000);
  await host.begin(mib / 2);
  host.freeze();
  await host.io('aio_write 3M 4k');
  await host.moves.settle(host.name, ['new'], 'old');
  await host.assertWorks();
});

test('neither a slow destination nor an idle one fails a move, and no process is left', {
  skip,
}, async (t) => {
  const host = await rig(t);
  const { name, moves, driver, keeper } = host;
  await host.begin(mib);
  for (let round = 0; round < 5; round++) {
    await host.signalDaemon('SIGSTOP');
    await sleep(timeout_ms / 3);
    await host.signalDaemon('SIGCONT');
    await sleep(50);
  }
  await host.copied();
  await driver.pause(name, 10_000);
  await sleep(timeout_ms + 1_000);
  await moves.join(name);
  assert.ok((await readFile(host.old)).equals(await readFile(join(host.pool, 'new'))));
  await waitFor('the end of the relay', 10_000, async () => (await keeper.list()).length === 1);
});
