import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { backup_store_driver as driver } from './store-driver.ts';
import type { Layer, TransferTask } from './types.ts';

const block = 1 << 16;
const metadata_blocks = 5;
const size_bytes = 400 * block;
const dir = mkdtempSync(join(tmpdir(), 'skein-checksums-'));
after(() => rmSync(dir, { recursive: true, force: true }));

const series = { store: driver.relay(driver.directory(dir, 60)), folder: 'web' };
const task: TransferTask = { signal: new AbortController().signal, timeout_s: 60, progress: () => undefined };
const access = { kind: 'file', path: join(dir, 'disk') } as const;
const pathOf = ({ name }: { name: string }): string => join(dir, 'web', name);
let files = 0;

/** Backs up a disk that has a hole after `data`, and checks the result with qemu-img. */
async function extend(chain: readonly Layer[], data: Buffer, blocks: number): Promise<Layer[]> {
  writeFileSync(access.path, data);
  truncateSync(access.path, size_bytes);
  const checksums = chain.map((layer) => layer.checksums!);
  const changes = chain.length > 0 && { changes: { backing: chain.at(-1)!.name, checksums } };
  const layer = await driver.save({ access, size_bytes, ...changes }, series, `${files++}.qcow2`, task);
  execFileSync('qemu-img', ['compare', '-f', 'qcow2', '-F', 'raw', pathOf(layer), access.path]);
  assert.equal(layer.size_bytes / block - metadata_blocks, blocks);
  return [...chain, layer];
}

function damage(file: { name: string }): void {
  const bytes = readFileSync(pathOf(file));
  bytes[bytes.length - 1]! ^= 1;
  writeFileSync(pathOf(file), bytes);
}

const first = randomBytes(300 * block);
const second = Buffer.from(first.subarray(0, 290 * block))
  .fill(0, 0, 3 * block)
  .fill(7, 9 * block - 8, 9 * block + 8);
const chain = await extend(await extend([], first, 300), second, 2);

test('blocks that return to older content are sent again, and new zeros are not', async () => {
  await extend(chain, Buffer.concat([first, Buffer.alloc(block), randomBytes(block)]), 3 + 2 + 10 + 1);
});

test('damaged, missing and never written checksums are computed from the data, unless that is damaged too', async () => {
  const complete = (layers: readonly Layer[]) =>
    driver.completeChecksums(series, layers, size_bytes, `${files++}`, task);
  const sums = (layers: readonly Layer[] | string) =>
    (layers as Layer[]).map(({ checksums }) => checksums!.sha256);
  assert.deepEqual(await complete(chain), chain);
  damage(chain[0]!.checksums!);
  await assert.rejects(extend(chain, first, 15), /checksum file 0.qcow2.sums is damaged/);
  rmSync(pathOf(chain[1]!.checksums!));
  await extend((await complete(chain)) as Layer[], first, 15);
  assert.deepEqual(sums(await complete(chain.map(({ checksums: _none, ...layer }) => layer))), sums(chain));
  damage(chain[0]!);
  assert.match(String(await complete(chain)), /0.qcow2 cannot be computed: its SHA-256 checksum is wrong/);
});
