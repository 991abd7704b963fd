/**
 * Tests the sockets that the keeper holds for the disk gate, with a real keeper, a real gate and the mirror
 * driver.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { createMirrorDriver } from '../drivers/mirror/mirror-driver.ts';
import { needsPrograms } from '../drivers/testing/needs.ts';
import { KeeperHarness, until } from './testing/keeper-harness.ts';

test('a client that connects while the gate is dead is served later, and a deleted socket is re-created', {
  skip: await needsPrograms('openssl'),
  timeout: 120_000,
}, async (t) => {
  const harness = await KeeperHarness.start();
  t.after(() => harness.close());
  const { client: keeper } = await harness.agent();
  const driver = createMirrorDriver({
    data_dir: harness.dir,
    run_dir: harness.dir,
    log_dir: harness.dir,
    keeper,
    patience_ms: 300,
    listen: { host: '127.0.0.1', port: 0 },
    gate_argv: [process.execPath, join(import.meta.dirname, '../gate/main.ts')],
    uniqueName: () => 'one',
  });
  const disk = '11111111-2222-3333-4444-555555555555';
  const spec = {
    cluster: 'c',
    instance: disk,
    disk,
    epoch: 1,
    replica: 'two',
    size_bytes: 1 << 20,
    path: '',
  };
  const tell = () => driver.lead(spec, null).then(() => driver.release(disk, 1));
  async function isGreeted(meanwhile?: () => Promise<void>): Promise<void> {
    const socket = connect(driver.socketOf(disk));
    t.after(() => socket.destroy());
    await once(socket, 'connect');
    await meanwhile?.();
    assert.match(String(await once(socket, 'data')), /^NBDMAGIC/);
    socket.destroy();
  }

  await tell();
  for (let deaths = 0; deaths < 2; deaths += 1) {
    await keeper.kill('gate', 10_000);
    await isGreeted(tell);
  }

  // The disk is forgotten and added again while a new gate holds the old socket without using it.
  await keeper.kill('gate', 10_000);
  await driver.identity();
  await driver.forget(disk);
  await tell();
  await isGreeted();

  // A gate that exits cleanly deletes the socket's path.
  process.kill((await keeper.list())[0]!.pid, 'SIGTERM');
  await until('the gate has ended', async () => (await keeper.list()).length === 0);
  await tell();
  await isGreeted();
});
