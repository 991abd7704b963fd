/**
 * Tests post-copy migration between two real QEMUs. The guest keeps rewriting its memory and checks the
 * contents itself.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'node:test';
import { postcopy_capability } from '../../../../config/hypervisors/common-parameters.ts';
import { findProgram } from '../../../process/program-path.ts';
import { needsRoot, needsUserfaultfd } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { GuestSpec, MigrationLimits } from '../../types.ts';
import { guestFiles } from '../guest-directory.ts';
import { withMonitor } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { consoleOf, type Rig, type Side, setUp, stateOn, ticks } from '../testing/migration.ts';
import { query } from './migration-info.ts';
import { isHandedOver, isTimeForPostcopy, isWhole, sendRest } from './postcopy.ts';

const skip = await needsUserfaultfd();
/** The bandwidth is so low that sending what the guest writes in an instant takes half a second. */
const limits: MigrationLimits = {
  bandwidth_mib_s: 1,
  downtime_ms: 1,
  live: true,
  capabilities: [postcopy_capability],
};
/**
 * The guest has this much extra memory, so that some is still unsent when a test breaks the connection, even
 * on a busy machine.
 */
const ballast_mib = 24;
const never = new AbortController().signal;
const nothing = () => undefined;

test('post-copy starts after the first pass over the memory, or at once for a paused guest', () => {
  const info = (status: string, looks: number) => ({
    status,
    ram: { transferred: 1, remaining: 1, mbps: 1, 'dirty-sync-count': looks },
  });
  const table: readonly (readonly [string, number, boolean, boolean])[] = [
    ['setup', 1, false, false],
    ['active', 1, true, false],
    ['active', 2, true, true],
    ['active', 1, false, true],
    ['postcopy-active', 3, true, false],
    ['completed', 3, true, false],
  ];
  for (const [status, looks, live, expected] of table)
    assert.equal(isTimeForPostcopy(info(status, looks), live), expected, `${status} ${looks} ${live}`);
  assert.equal(isTimeForPostcopy({ status: 'active' }, false), false);
});

test('a guest counts as handed over only when QEMU has stopped it and sent post-copy pages', () => {
  const info = (status: string, bytes?: number) => ({
    status,
    ram: {
      transferred: 1,
      remaining: 1,
      mbps: 1,
      ...(bytes === undefined ? {} : { 'postcopy-bytes': bytes }),
    },
  });
  assert.equal(isHandedOver(info('postcopy-active', 4096), 'finish-migrate'), true);
  assert.equal(isHandedOver(info('postcopy-active', 4096), 'running'), false);
  assert.equal(isHandedOver(info('postcopy-active', 0), 'finish-migrate'), false);
  assert.equal(isHandedOver(info('postcopy-active'), 'finish-migrate'), false, 'a QEMU that does not say');
  assert.equal(isHandedOver(info('postcopy-paused', 4096), 'finish-migrate'), false);
});

const talkTo = <T>({ dir }: Side, { name }: GuestSpec, act: (client: QmpClient) => Promise<T>): Promise<T> =>
  withMonitor(guestFiles(dir, name), 5_000, act);

/** Interrupts the post-copy. After the reconnection, the remaining memory is sent at full speed. */
function breakConnection({ source, guest }: Rig): Promise<void> {
  return talkTo(source, guest, async (client) => {
    await client.executeNow('migrate-pause');
    await client.execute('migrate-set-parameters', { 'max-postcopy-bandwidth': 0, 'max-bandwidth': 1 << 30 });
  });
}

async function handOver({ source, target, guest, copy }: Rig) {
  assert.equal(await target.driver.migration.receive(copy, false, '127.0.0.1', 0, true), null);
  assert.equal(
    await target.driver.migration.receive(copy, false, '127.0.0.1', 0, true),
    null,
    'twice is once',
  );
  const door = await target.driver.migration.endpoint(guest.name);
  return source.driver.migration.send(guest.name, door, limits, nothing, never);
}

test('a post-copy guest resumes on the target, and its memory is intact after a broken connection', {
  skip,
}, async (t) => {
  const rig = await setUp(t, 'churn', false, [], ballast_mib);
  const { source, target, guest } = rig;
  await ticks(source, guest);
  const sent = await handOver(rig);
  assert.equal(sent.postcopy, true);
  assert.equal(await stateOn(source), 'paused');
  await assert.rejects(source.driver.resume(guest.name), /not finalized/, 'never again here');
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  assert.equal(await stateOn(target), 'paused', 'nothing runs before somebody says so');
  await target.driver.resume(guest.name);
  assert.equal(await target.driver.postcopy.isWhole(guest.name, 0), false);

  await breakConnection(rig);
  let listened = 0;
  const listen = () => {
    listened += 1;
    return target.driver.postcopy.listenAgain(guest.name);
  };
  await source.driver.postcopy.sendRest(guest.name, listen, nothing, never);
  assert.ok(listened > 0, 'it had to be connected anew');
  assert.equal(await target.driver.postcopy.isWhole(guest.name, 5_000), true);
  await source.driver.stop(guest.name, 0);
  await ticks(target, guest);
  assert.match(
    await consoleOf(target, guest),
    /^\.+$/,
    'no page is older than the others, and it did not boot',
  );
});

test('a post-copy reconnects while the main loop of the target QEMU waits for a page', {
  skip,
}, async (t) => {
  const rig = await setUp(t, 'churn', false, [], ballast_mib);
  const { source, target, guest } = rig;
  await handOver(rig);
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  await target.driver.resume(guest.name);
  for (const side of [source, target]) {
    const tls = { path: '/objects/migration-tls', property: 'priority' };
    assert.match(
      String(await talkTo(side, guest, (client) => client.execute('qom-get', tls))),
      /-AES-256-GCM/,
    );
  }
  await breakConnection(rig);
  // The main loop reads all of the guest's memory, as a device might read some of it.
  const all = { val: 0, size: guest.memory_mib << 20, filename: '/dev/null' };
  await assert.rejects(
    talkTo(target, guest, (client) => client.execute('pmemsave', all, 500)),
    /not answered/,
  );
  await source.driver.postcopy.sendRest(
    guest.name,
    () => target.driver.postcopy.listenAgain(guest.name),
    nothing,
    never,
  );
  assert.equal(await target.driver.postcopy.isWhole(guest.name, 5_000), true);
  await ticks(target, guest);
  assert.match(await consoleOf(target, guest), /^\.+$/);
});

test('a status that Skein does not know never ends a post-copy', async () => {
  const saying = (...statuses: string[]) => {
    const client = { execute: async () => ({ status: statuses.shift() }) } as unknown as QmpClient;
    return <T>(act: (client: QmpClient) => Promise<T>) => act(client);
  };
  const talk = saying('postcopy-recover-setup', 'postcopy-device', 'something-new', 'completed');
  await sendRest(talk, guestFiles('/nowhere', 'web'), async () => 0, nothing, never);
  await assert.rejects(
    isWhole(saying('something-new'), 0),
    /status "something-new", which Skein does not know/,
  );
  await assert.rejects(isWhole(saying('postcopy-new'), 0), /status "postcopy-new"/);
});

test('a guest that writes faster than its memory is sent switches to post-copy after one pass', {
  skip,
}, async (t) => {
  const rig = await setUp(t, 'churn');
  const { source, target, guest } = rig;
  assert.equal((await handOver(rig)).postcopy, true);
  const { ram } = await talkTo(source, guest, query);
  assert.ok((ram?.['dirty-sync-count'] ?? 0) >= 2);
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  await target.driver.resume(guest.name);
  // The guest checks all of its pages between two dots.
  await ticks(target, guest);
  await ticks(target, guest);
  assert.match(await consoleOf(target, guest), /^\.+$/, 'the guest found no outdated page, and did not boot');
});

test('a guest whose post-copy is rolled back continues on the source, also if the target has died', {
  skip,
}, async (t) => {
  const rig = await setUp(t, 'churn', false);
  const { source, target, guest, copy } = rig;
  await handOver(rig);
  assert.equal(await source.driver.migration.abort(guest.name), 'paused');
  assert.equal((await talkTo(source, guest, query)).status, 'completed', 'a cancellation can crash QEMU');
  await source.driver.resume(guest.name);
  await ticks(source, guest);
  assert.doesNotMatch(await consoleOf(source, guest), /X/);

  await target.driver.stop(guest.name, 0);
  await target.driver.cleanup(guest.name);
  await handOver({ ...rig, copy: { ...copy, epoch: 3 } });
  await target.driver.stop(guest.name, 0);
  const known = () =>
    talkTo(source, guest, async (client) => (await query(client)).status === 'postcopy-paused');
  await waitFor('the loss to be known', 10_000, known);
  assert.equal(await source.driver.migration.abort(guest.name), 'paused');
  await source.driver.resume(guest.name);
  await ticks(source, guest);
  assert.doesNotMatch(await consoleOf(source, guest), /X/);
});

test('a post-copy whose target hangs is not canceled, and its guest continues and can migrate', {
  skip,
}, async (t) => {
  const rig = await setUp(t, 'churn', false, [], ballast_mib);
  const { source, target, guest, copy } = rig;
  await handOver(rig);
  process.kill((await target.keeper.list())[0].pid, 'SIGSTOP');
  assert.equal(await source.driver.migration.abort(guest.name), 'paused');
  assert.equal((await talkTo(source, guest, query)).status, 'completed', 'a cancellation can crash QEMU');
  await source.driver.resume(guest.name);
  await ticks(source, guest);
  await target.driver.stop(guest.name, 0);
  await target.driver.cleanup(guest.name);
  await handOver({ ...rig, copy: { ...copy, epoch: 3 } });
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  await target.driver.resume(guest.name);
  await ticks(target, guest);
  assert.match(await consoleOf(target, guest), /^\.+$/);
});

test('a target without userfaultfd reports that, and the guest migrates without post-copy', {
  skip: skip || needsRoot(),
}, async (t) => {
  const { source, target, guest, copy } = await setUp(t, 'churn', false);
  const kvm_path = join(source.dir, 'qemu');
  const program = await findProgram('qemu-system-x86_64');
  // Newer versions of QEMU prefer the device, which needs no capability.
  const hide = '[ ! -e /dev/userfaultfd ] || mount --bind /dev/null /dev/userfaultfd';
  const run = `exec setpriv --bounding-set=-sys_ptrace ${program} "$@"`;
  await writeFile(kvm_path, `#!/bin/sh\nexec unshare --mount sh -c '${hide}; ${run}' sh "$@"\n`, {
    mode: 0o755,
  });
  const without = { ...copy, hvparams: { ...copy.hvparams, kvm_path } };
  const said = /needs userfaultfd in the kernel/;
  assert.match(String(await target.driver.migration.receive(without, false, '127.0.0.1', 0, true)), said);
  const door = await target.driver.migration.endpoint(guest.name);
  const ahead = { ...limits, bandwidth_mib_s: 0, capabilities: [] };
  assert.equal(
    (await source.driver.migration.send(guest.name, door, ahead, nothing, never)).postcopy,
    undefined,
  );
  await target.driver.migration.arrive(guest.name, 10_000, new Map());
  await target.driver.resume(guest.name);
  await ticks(target, guest);
  assert.match(await consoleOf(target, guest), /^\.+$/);
});
