/** Chains that mix both formats of backups, and damage to each part of their files. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { after, test } from 'node:test';
import { withSocket } from './relay-store.ts';
import { backup_store_driver as driver } from './store-driver.ts';
import { checkChecksums } from './transfer/checksum-file.ts';
import { cluster_bytes } from './transfer/cluster-map.ts';
import { threaded_from_bytes } from './transfer/hasher.ts';
import { load } from './transfer/load.ts';
import type { DiskSource, Endpoint, Layer, TransferTask } from './types.ts';

const dir = mkdtempSync(join(tmpdir(), 'skein-formats-'));
after(() => rmSync(dir, { recursive: true, force: true }));
const series = { store: driver.directory(dir, 60), folder: 'web' };
const task: TransferTask = { signal: new AbortController().signal, timeout_s: 60, progress: () => undefined };
const pathOf = (name: string): string => join(dir, 'web', name);

const seed = process.env.SKEIN_TEST_SEED ?? '1';
let draws = 0;
const draw = (): Buffer => hash('sha256', `${seed} ${draws++}`, 'buffer');
const below = (limit: number): number => draw().readUInt32BE() % limit;
const clusters = (count: number): Buffer =>
  Buffer.concat(Array.from({ length: count }, () => Buffer.alloc(cluster_bytes, draw())));
const split = (bytes: Buffer, size: number): Buffer[] =>
  Array.from({ length: Math.ceil(bytes.length / size) }, (_none, at) =>
    bytes.subarray(at * size, (at + 1) * size),
  );

function diskWith(bytes: Buffer): DiskSource {
  writeFileSync(join(dir, 'disk'), bytes);
  return { access: { kind: 'file', path: join(dir, 'disk') }, size_bytes: bytes.length };
}

async function assertRestores(chain: readonly Layer[], data: Buffer): Promise<void> {
  await driver.load(
    series,
    chain,
    data.length,
    { ...diskWith(Buffer.alloc(data.length, 7)), is_new: false },
    task,
  );
  assert.ok(readFileSync(join(dir, 'disk')).equals(data));
}

function* damageTo(
  blocks: readonly Buffer[],
): Generator<readonly [what: string, blocks: readonly Uint8Array[]]> {
  for (const [at, block] of blocks.entries()) {
    // A block of metadata has its entries at the beginning, and padding after them.
    for (const byte of [0, below(Math.min(160, block.length)), below(block.length), block.length - 1])
      yield [
        `byte ${byte} of block ${at}`,
        blocks.with(at, Buffer.from(block.with(byte, block[byte]! ^ (1 << below(8))))),
      ];
    yield [`an end before block ${at}`, blocks.slice(0, at)];
    yield [`an end in block ${at}`, [...blocks.slice(0, at), block.subarray(0, below(block.length))]];
    const next = (at + 1) % blocks.length;
    yield [`a swap of blocks ${at} and ${next}`, blocks.with(at, blocks[next]!).with(next, block)];
  }
  for (const more of [Buffer.alloc(1), Buffer.alloc(cluster_bytes), blocks.at(-1)!])
    yield [`${more.length} more bytes`, [...blocks, more]];
}

/** The check runs in this process, because a transfer process for each case would take minutes. */
async function assertFindsDamage(
  name: string,
  blocks: readonly Buffer[],
  check: (from: Endpoint) => Promise<unknown>,
): Promise<void> {
  const run = (file: readonly Uint8Array[]) => withSocket((socket) => pipeline(file, socket), check);
  await run(blocks);
  for (const [what, file] of damageTo(blocks))
    await assert.rejects(
      run(file),
      /damaged|is wrong|too short|is longer|it is not/,
      `${name}, seed ${seed}: ${what}`,
    );
}

test('format 2 continues a chain of format 1, and damage to any part of any file is found', async () => {
  const data = Buffer.concat([clusters(5)], 16 * cluster_bytes);
  const chain = [await driver.save(diskWith(data), series, '0.qcow2', task)];
  for (const at of [1, 2]) {
    data.fill(0, at * cluster_bytes, (at + 1) * cluster_bytes).set(clusters(3), (3 + at) * cluster_bytes);
    const changes = { backing: chain.at(-1)!.name, checksums: chain.map(({ checksums }) => checksums!) };
    chain.push(await driver.save({ ...diskWith(data), changes }, series, `${at}.qcow2`, task, 2));
  }
  assert.deepEqual(
    chain.map((layer) => 'sha256' in layer),
    [true, false, false],
  );
  await assertRestores(chain, data);

  for (const [at, layer] of chain.entries()) {
    const job = {
      layer,
      backing: chain[at - 1]?.name ?? null,
      size_bytes: data.length,
      to: null,
      clear_bytes: 0,
    };
    const blocks = split(readFileSync(pathOf(layer.name)), cluster_bytes);
    await assertFindsDamage(layer.name, blocks, (from) => load({ ...job, from }, task.progress));
    const file = layer.checksums!;
    const sums = readFileSync(pathOf(file.name));
    const header = sums.subarray(0, sums.indexOf('\n') + 1);
    const parts = [header, ...split(sums.subarray(header.length), 36)];
    await assertFindsDamage(file.name, parts, (from) => checkChecksums({ from, file }, () => undefined));
  }
});

test('threads compute the documented sum of format 2, which does not need the checksum file', async () => {
  const data = clusters(threaded_from_bytes / cluster_bytes + 3);
  const layer = await driver.save(diskWith(data), series, 'large.qcow2', task, 2);
  const file = readFileSync(pathOf(layer.name));
  const list = split(file, cluster_bytes).map((block) => `${hash('sha256', block)}\n`);
  assert.equal(layer.blocks_sha256, hash('sha256', list.join('')));

  assert.deepEqual(await driver.damagedChecksums(series, [layer], task), []);
  rmSync(pathOf('large.qcow2.sums'));
  assert.deepEqual(await driver.damagedChecksums(series, [layer], task), ['large.qcow2.sums']);
  await assertRestores([layer], data);
  const [completed] = (await driver.completeChecksums(
    series,
    [layer],
    data.length,
    'next.qcow2',
    task,
  )) as Layer[];
  assert.equal(completed!.checksums!.sha256, layer.checksums!.sha256);

  file[file.length - 1 - below(data.length)]! ^= 1;
  writeFileSync(pathOf(layer.name), file);
  await assert.rejects(driver.check(series, [layer], data.length, task), /checksum is wrong/);
});
