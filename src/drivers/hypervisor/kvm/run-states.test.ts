/** Puts a real QEMU into each of its run states, and checks which state the driver reports. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { findProgram } from '../../process/program-path.ts';
import { createLocalProcessKeeper } from '../../process/testing/local-process-keeper.ts';
import { readThreads } from '../../process/threads.ts';
import { guestSpec } from '../../testing/guest-spec.ts';
import { needsQemu } from '../../testing/needs.ts';
import { waitFor } from '../../testing/wait-for.ts';
import { guestFiles } from './guest-directory.ts';
import { bootSector } from './host/boot-sector.ts';
import { createKvmDriver } from './kvm-driver.ts';
import { meaningOf } from './run-states.ts';
import { askMonitor, port_writes, startWatchdog, typeInMonitor } from './testing/guest-faults.ts';

const qemu = await findProgram('qemu-system-x86_64');
const options = { skip: await needsQemu(), timeout: 120_000 };
const name = 'vm';
const allowed = () => true;

async function runningGuest(t: TestContext, hvparams = {}) {
  const dir = await mkdtemp(join(tmpdir(), 'states-'));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    await rm(dir, { recursive: true });
  });
  const newDriver = () =>
    createKvmDriver({ run_dir: dir, keeper, network: new Map(), accel: 'tcg', query_timeout_ms: 2_000 });
  const driver = newDriver();
  const floppy_image_path = join(dir, 'floppy');
  await writeFile(floppy_image_path, Buffer.concat([bootSector('booted\n', 'tick')], 1440 * 1024));
  const spec = guestSpec({
    name,
    protected: false,
    hvparams: { floppy_image_path, boot_order: 'floppy', pvpanic: true, watchdog: true, ...hvparams },
  });
  const start = () => driver.start(spec, { paused: false });
  await start();
  const { reset_qmp: socket, console_log } = guestFiles(dir, name);
  await waitFor('the boot', 60_000, async () => (await readFile(console_log, 'utf8')).includes('booted'));
  const status = async () => ((await askMonitor(socket, 'query-status')) as { status: string }).status;
  return {
    driver,
    newDriver,
    spec,
    socket,
    start,
    status,
    console_log,
    pid: (await driver.list())[0]!.pid,
    reaches: (wanted: string) => waitFor(wanted, 30_000, async () => (await status()) === wanted),
    async seen(by = driver) {
      const [{ state, crash, halt }] = await by.list();
      return [state, crash ?? halt].join(' ').trim();
    },
  };
}

test('every run state of the installed QEMU has a meaning', options, () => {
  const input = ['qmp_capabilities', 'query-qmp-schema', 'quit'].map((execute) =>
    JSON.stringify({ execute }),
  );
  const { stdout } = spawnSync(qemu, ['-M', 'none', '-display', 'none', '-qmp', 'stdio'], {
    input: input.join('\n'),
    encoding: 'utf8',
  });
  const schema = JSON.parse(stdout.split('\n').find((line) => line.startsWith('{"return": ['))).return;
  const { values } = schema.find((type) => type.values?.includes('guest-panicked'));
  assert.deepEqual(
    values.filter((status) => meaningOf(status).halt === 'unknown'),
    [],
  );
});

test('a crash dump goes on, and a panic outlasts the agent, a pause and a resume', options, async (t) => {
  const { driver, newDriver, socket, seen, start, console_log } = await runningGuest(t);
  await typeInMonitor(socket, port_writes.crash_dump);
  assert.equal(await seen(), 'running');
  await typeInMonitor(socket, port_writes.panic);
  assert.equal(await seen(newDriver()), 'shutdown panic');
  await driver.pause(name, 10_000);
  await driver.resume(name);
  assert.equal(await driver.endHalt(name, allowed), false);
  assert.equal(await seen(), 'shutdown panic');

  await driver.stop(name, 100_000);
  const before = await readFile(console_log, 'utf8');
  await start();
  await waitFor('more output', 60_000, async () => (await readFile(console_log, 'utf8')) !== before);
  assert.equal(Buffer.from(await driver.lastWords(name)).toString(), before);
});

test('a panic through a device in kvm_extra is no power-off either', options, async (t) => {
  const { socket, seen } = await runningGuest(t, { kvm_extra: '-device pvpanic' });
  await typeInMonitor(socket, port_writes.panic);
  assert.equal(await seen(), 'shutdown panic');
});

/** Stops the process with SIGSTOP, which the keeper of these tests reports as frozen. */
async function freeze(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  await waitFor('the freeze', 30_000, () => readThreads(pid).every(({ state }) => state === 'T'));
}

test('a watchdog that has fired is a crash, even if the guest is frozen afterwards', options, async (t) => {
  const { socket, seen, reaches, pid } = await runningGuest(t);
  await startWatchdog(socket);
  await reaches('watchdog');
  await freeze(pid);
  assert.equal(await seen(), 'paused skein');
  process.kill(pid, 'SIGCONT');
  assert.equal(await seen(), 'shutdown watchdog');
});

test('a watchdog that runs out because of a freeze is no crash', options, async (t) => {
  const { driver, socket, seen, reaches, pid } = await runningGuest(t);
  await startWatchdog(socket);
  await freeze(pid);
  assert.equal(await seen(), 'paused skein');
  assert.equal(await driver.endHalt(name, allowed), false);
  process.kill(pid, 'SIGCONT');
  await reaches('watchdog');
  assert.equal(await seen(), 'paused freeze');
  assert.equal(await driver.endHalt(name, allowed), true);
  assert.equal(await seen(), 'running');
});

test('pauses by others are ended, and those of fencing and migrations are not', options, async (t) => {
  const { driver, socket, seen, start, reaches } = await runningGuest(t);
  await typeInMonitor(socket, 'stop');
  assert.equal(await seen(), 'paused monitor');
  assert.equal(await driver.endHalt(name, () => false), false);
  assert.equal(await driver.endHalt(name, allowed), true);
  await typeInMonitor(socket, 'stop');
  await start();
  assert.equal(await seen(), 'running');

  await driver.pause(name, 10_000);
  assert.equal(await driver.endHalt(name, allowed), false);
  await start();
  assert.equal(await seen(), 'paused skein');
  await driver.resume(name);

  await typeInMonitor(socket, port_writes.suspend);
  await reaches('suspended');
  assert.equal(await seen(), 'paused sleep');
  assert.equal(await driver.endHalt(name, allowed), true);
  assert.equal(await seen(), 'running');

  await askMonitor(socket, 'migrate', { uri: 'exec:cat >/dev/null' });
  await reaches('postmigrate');
  assert.equal(await driver.endHalt(name, allowed), false);
  assert.equal(await seen(), 'paused migration');
});

test('a trial start does not run the guest, and leaves it for repair to start', options, async (t) => {
  const { driver, spec, start, status, seen } = await runningGuest(t);
  await driver.stop(name, 0);
  await driver.start(spec, { paused: true, trial: true });
  assert.deepEqual([await status(), await seen()], ['prelaunch', 'starting']);
  await start();
  assert.equal(await status(), 'running');
});
