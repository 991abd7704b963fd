/**
 * Tests the mirror drivers of two hosts, each with a real disk gate and a real NBD export. An NBD client
 * plays the role of QEMU. Every acknowledged write must be in the secondary replica's file, unless the
 * current epoch allows writing without that replica.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Controller } from '../../gate/testing/controller.ts';
import { NbdClient } from '../../gate/testing/nbd-client.ts';
import { findProgram } from '../process/program-path.ts';
import {
  createLocalProcessKeeper,
  type LocalProcessKeeper,
} from '../process/testing/local-process-keeper.ts';
import { waitFor } from '../testing/wait-for.ts';
import { createMirrorDriver } from './mirror-driver.ts';
import type { MirrorDriver, MirrorSpec, MirrorStatus } from './types.ts';

const size_bytes = 1 << 20;
const disk = '11111111-2222-3333-4444-555555555555';
const timeout_ms = 20_000;
const gate_main = fileURLToPath(new URL('../../gate/main.ts', import.meta.url));
const missing = async () => {
  for (const program of ['qemu-storage-daemon', 'openssl'])
    if ((await findProgram(program)) === null) return `needs ${program} (apt install qemu-utils openssl)`;
  return false;
};

interface TestHost {
  readonly keeper: LocalProcessKeeper;
  readonly image: string;
  driver: MirrorDriver;
  /** Creates a new driver, as after a restart of the agent. */
  again(): void;
}

let names = 0;

function host(t: TestContext, dir: string): TestHost {
  mkdirSync(join(dir, 'log'), { recursive: true });
  const keeper = createLocalProcessKeeper();
  t.after(() => keeper.close());
  const image = join(dir, 'image');
  writeFileSync(image, Buffer.alloc(size_bytes));
  const start = () =>
    createMirrorDriver({
      data_dir: join(dir, 'data'),
      run_dir: join(dir, 'run'),
      log_dir: join(dir, 'log'),
      keeper,
      listen: { host: '127.0.0.1', port: 0 },
      gate_argv: [process.execPath, gate_main],
      patience_ms: 300,
      uniqueName: () => `${process.pid}-${names++}`,
    });
  const made: TestHost = {
    keeper,
    image,
    driver: start(),
    again() {
      made.driver = start();
    },
  };
  return made;
}

class Pair {
  readonly one: TestHost;
  readonly two: TestHost;
  readonly client: NbdClient;

  constructor(t: TestContext) {
    const dir = mkdtempSync(join(tmpdir(), 'mirror-'));
    t.after(() => rmSync(dir, { recursive: true, force: true }));
    this.one = host(t, join(dir, 'a'));
    this.two = host(t, join(dir, 'b'));
    this.client = new NbdClient(this.one.driver.socketOf(disk), disk);
    t.after(() => this.client.close());
  }

  spec(epoch: number, of: TestHost): MirrorSpec {
    const instance = '6f1d3ad4-9b0e-4a6e-8a53-1f0a3c1d2b11';
    return { cluster: 'c', instance, disk, epoch, replica: 'two', size_bytes, path: of.image };
  }

  async follow(epoch: number, behind = false): Promise<void> {
    const { fingerprint } = await this.one.driver.identity();
    await this.two.driver.follow(this.spec(epoch, this.two), fingerprint, { behind });
    const peer = { ...(await this.two.driver.identity()), host: '127.0.0.1' };
    await this.one.driver.lead(this.spec(epoch, this.one), peer);
  }

  async primary(): Promise<Extract<MirrorStatus, { role: 'primary' }>> {
    const found = (await this.one.driver.status()).find((one) => one.role === 'primary');
    assert.ok(found?.role === 'primary');
    return found;
  }

  write(byte: number): Promise<number> {
    return this.client.write(4096, Buffer.alloc(512, byte));
  }

  replicated(): number {
    return readFileSync(this.two.image)[4096]!;
  }

  waits(): Promise<unknown> {
    return waitFor('a write that waits', timeout_ms, async () => (await this.primary()).waiting_ms > 300);
  }
}

test('the driver mirrors a disk between two hosts', { skip: await missing() }, async (t) => {
  const pair = new Pair(t);
  const { one, two } = pair;

  await t.test('concurrent first uses of a gate create one key', async () => {
    const [first, ...others] = await Promise.all([1, 2, 3].map(() => two.driver.identity()));
    assert.deepEqual(others, [first, first]);
  });

  await t.test(
    'a write waits while the secondary is unknown, and gets EIO once the epoch is released',
    async () => {
      await one.driver.lead(pair.spec(1, one), null);
      assert.equal((await pair.primary()).mode, 'hold');
      const asked = pair.write(1);
      await pair.waits();
      await one.driver.release(disk, 1);
      assert.equal(await asked, 5, 'EIO: the guest goes on without');
      assert.equal(pair.replicated(), 0);
    },
  );

  await t.test(
    'a relayed write reaches the secondary, and its epoch cannot be released even after a restart',
    async () => {
      await pair.follow(1);
      await one.driver.relay(disk, 1);
      assert.equal(await pair.write(2), 0);
      assert.equal(pair.replicated(), 2);
      assert.equal(await one.driver.withdrawn(disk), 1);
      one.again();
      await assert.rejects(one.driver.release(disk, 1), /release of epoch 1 was withdrawn/);
      assert.equal(await pair.write(3), 0, 'the gate has gone on');
      assert.equal((await pair.primary()).connected, true);
    },
  );

  await t.test('each gate is told the file of its replica', async () => {
    for (const [role, { image }] of [
      ['primary', one],
      ['replica', two],
    ] as const) {
      const gate = await Controller.connect(join(dirname(image), 'run/gate.sock'));
      const { file } = await gate.disk(role);
      gate.close();
      assert.equal(file, image);
    }
  });

  await t.test('writes wait while the export is dead, and continue when it is back', async () => {
    await two.keeper.kill(`export/${disk}`, timeout_ms);
    const asked = pair.write(4);
    await pair.waits();
    await pair.follow(1);
    assert.equal(await asked, 0);
    assert.equal(pair.replicated(), 4);
  });

  await t.test('writes continue, with a new export, after both gates are killed and set up', async () => {
    const tagOf = async () => (await two.keeper.list()).find(({ name }) => name === `export/${disk}`)?.tag;
    const before = await tagOf();
    await two.keeper.kill('gate', timeout_ms);
    await one.keeper.kill('gate', timeout_ms);
    assert.deepEqual(await one.driver.status(), []);
    const asked = pair.write(5);
    await pair.follow(1);
    assert.equal((await pair.primary()).mode, 'hold');
    await one.driver.relay(disk, 1);
    assert.equal(await asked, 0);
    assert.equal(pair.replicated(), 5);
    assert.notEqual(await tagOf(), before);
  });

  await t.test('a closed replica refuses its former primary, even after a restart', async () => {
    await two.driver.close(disk, 1);
    assert.equal(
      (await two.keeper.list()).some(({ name }) => name === `export/${disk}`),
      false,
    );
    const asked = pair.write(6);
    await pair.waits();
    two.again();
    await assert.rejects(pair.follow(1), /fenced up to epoch 1/);
    assert.equal(pair.replicated(), 5);
    // In a new epoch, the primary first continues without the secondary replica, and then replicates to it
    // again.
    await one.driver.lead(pair.spec(2, one), null);
    await one.driver.release(disk, 2);
    assert.equal(await asked, 5);
    await pair.follow(2);
    await one.driver.relay(disk, 2);
    assert.equal(await pair.write(7), 0);
    assert.equal(pair.replicated(), 7);
  });

  await t.test('unchanged data is not written again if both hosts were told to compare', async () => {
    const isWritten = async (): Promise<boolean> => {
      utimesSync(two.image, 0, 0);
      assert.equal(await pair.client.write(0, readFileSync(two.image)), 0);
      return statSync(two.image).mtimeMs > 0;
    };
    await one.driver.compare(disk, true);
    assert.equal((await pair.primary()).compares, true);
    assert.equal(await isWritten(), true, 'the replica offers nothing, as one of an older version');
    await pair.follow(3, true);
    assert.equal(await isWritten(), false);
    await one.driver.compare(disk, false);
    assert.equal(await isWritten(), true);
  });

  await t.test('a replica that is deleted and created again still refuses its former primary', async () => {
    await two.driver.forget(disk, () => 4);
    two.again();
    await assert.rejects(pair.follow(3), /fenced up to epoch 3/);
    await pair.follow(4);
  });

  await t.test('a replica of the wrong size is refused, and a removed disk is forgotten', async () => {
    const wrong = { ...pair.spec(4, two), size_bytes: size_bytes / 2 };
    await assert.rejects(two.driver.follow(wrong, '0'.repeat(64)), /has 1048576 bytes, expected 524288/);
    await two.driver.forget(disk);
    await one.driver.forget(disk);
    assert.deepEqual([await one.driver.status(), await two.driver.status()], [[], []]);
    assert.equal(await one.driver.withdrawn(disk), 0);
  });
});
