/** Tests that job steps write to a shared disk only under a lease, with a real keeper and real files. */

import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { chmod, readFile, writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { createImageDriver } from '../../../drivers/image/image-driver.ts';
import { skip } from '../../../drivers/image/testing/fixtures.ts';
import type { OpenImage } from '../../../drivers/image/types.ts';
import { runCommand } from '../../../drivers/process/run-command.ts';
import { all_data } from '../../../drivers/storage/copy/data-map.ts';
import { createImageFileDriver } from '../../../drivers/storage/file/image-file.ts';
import type { TransferDisk } from '../../../drivers/transfer/types.ts';
import { bootTimeMs } from '../../../keeper/boot-clock.ts';
import { KeeperHarness, until } from '../../../keeper/testing/keeper-harness.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import type { ReadAsk } from '../../base/peer-calls.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { copyDisk } from '../disks/disk.ts';
import { restoreBackup } from '../exports/backup.ts';
import { receiveImport } from '../exports/transfer.ts';
import { writeOsImage } from '../images/os-image.ts';

test('a step fills a shared disk only under the lease that its keeper knows, whatever its agent believes', async (t) => {
  const harness = await KeeperHarness.start();
  t.after(() => harness.close());
  const { client } = await harness.agent();
  const storage = createImageFileDriver('sharedfile', { allowedDirs: () => [harness.dir] });
  const named = { uuid: randomUUID(), instance_name: 'web', index: 0 };
  const spec = {
    ...named,
    size: 3,
    mode: 'rw',
    logical_id: ['loop', `${harness.dir}/${named.instance_name}/${named.uuid}`],
  } as const;
  await storage.create(spec);
  const rows = {
    cluster: {},
    disks: { ...spec, dev_type: 'sharedfile', instance: 'web' },
    instances: { name: 'web', hypervisor: 'fake', disk_template: 'sharedfile', disks: [spec.uuid] },
  };
  const noneKept = () => until('no writer is left', async () => (await client.list()).length === 0);
  let source: () => Promise<Buffer>;
  const receive = async (_id: string, [to]: readonly TransferDisk[]) =>
    to!.storage.write(to!.disk, 0, await source());
  async function* readImage() {
    yield { offset: 0, bytes: await source(), size_bytes: null };
  }
  const hypervisors = new Map([['fake', { list: async () => [] }]]);
  const world = {
    env: createTestEnv(),
    state: { get: (table: keyof typeof rows) => rows[table] },
    drivers: {
      storage: new Map([['sharedfile', storage]]),
      transfer: { receive },
      images: {
        open: (_source: string, _most: number, _task: object, use: (image: OpenImage) => unknown) =>
          use({ kind: 'stream', pieces: readImage() }),
      },
      hypervisors,
    },
    mayStart: () => null,
    adopt: (pid: number) => client.adopt(pid),
    ask: async (_node: string, method: string, { offset, length }: ReadAsk) =>
      method === 'disk.map'
        ? all_data(0, spec.size << 20)
        : (await source()).subarray(offset, offset + length),
    generations: { advance: async () => undefined },
  } as unknown as ActionWorld;
  const ctx = { signal: t.signal, progress: () => undefined };
  const args = { disk: spec.uuid, from: 'n2', name: 'web', image: 'disk0', instance: 'web', compress: false };

  const install = () => writeOsImage(world, { instance: 'web', image: '/raw' }, ctx);
  for (const step of [copyDisk, restoreBackup, receiveImport, install]) {
    const bytes = randomBytes(spec.size << 20);
    source = async () => bytes;
    await assert.rejects(step(world, args, ctx), /lease/);
    client.setLease(bootTimeMs() + 120_000, 100, true);
    await step(world, args, ctx);
    await noneKept();

    source = async () => {
      client.setLease(bootTimeMs(), 100, true);
      await noneKept();
      return Buffer.alloc(bytes.length, 1);
    };
    await assert.rejects(step(world, args, ctx), /the writer process was killed by SIGKILL/);
    assert.ok(bytes.equals(await readFile(String(spec.logical_id[1]))), step.name);
  }

  await t.test('qemu-img also writes an image to a shared disk only under the lease', { skip }, async () => {
    const [raw, image] = [`${harness.dir}/raw`, `${harness.dir}/image.qcow2`];
    const bytes = randomBytes(spec.size << 20);
    await writeFile(raw, bytes);
    await runCommand(['qemu-img', 'convert', '-O', 'qcow2', raw, image], { timeout_ms: 60_000 });
    await chmod(image, 0o644);
    const drivers = { ...world.drivers, images: createImageDriver(`${harness.dir}/images`, '') };
    const convert = () => writeOsImage({ ...world, drivers }, { instance: 'web', image }, ctx);
    const isWritten = async () => bytes.equals(await readFile(String(spec.logical_id[1])));
    await assert.rejects(convert(), /lease/);
    assert.equal(await isWritten(), false);
    client.setLease(bootTimeMs() + 120_000, 100, true);
    await convert();
    assert.equal(await isWritten(), true);
  });
});
