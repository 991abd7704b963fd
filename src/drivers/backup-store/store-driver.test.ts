import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { backup_store_driver as driver } from './store-driver.ts';
import { threaded_from_bytes } from './transfer/hasher.ts';
import type { BackupStore, Layer, TransferTask } from './types.ts';

const mib = 1 << 20;
const dir = mkdtempSync(join(tmpdir(), 'skein-store-'));
after(() => rmSync(dir, { recursive: true, force: true }));

const root = join(dir, 'target');
mkdirSync(root);
const store = driver.directory(root, 60);
const series = { store, folder: 'web' };
const task: TransferTask = { signal: new AbortController().signal, timeout_s: 60, progress: () => undefined };
const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

function diskWith(name: string, bytes: Buffer) {
  writeFileSync(join(dir, name), bytes);
  return { access: { kind: 'file', path: join(dir, name) }, size_bytes: bytes.length } as const;
}

/** The zeros in this data are written to the file and take up space, as on a block device. */
const data = Buffer.concat([randomBytes(5 * mib), Buffer.alloc(8 * mib), randomBytes(4096)], 16 * mib);
const source = diskWith('source', data);

test('a disk is saved without its zeros, and replaces all that a larger disk had', async () => {
  const layer = await driver.save(source, series, 'full.qcow2', task);
  const path = join(root, 'web', layer.name);
  assert.ok(layer.size_bytes < 6 * mib);
  assert.equal(layer.sha256, sha256(readFileSync(path)));
  execFileSync('qemu-img', ['check', '-f', 'qcow2', path]);
  execFileSync('qemu-img', ['compare', '-f', 'qcow2', '-F', 'raw', path, source.access.path]);

  const used = diskWith('used', Buffer.alloc(20 * mib, 7));
  await driver.load(series, [layer], data.length, { ...used, is_new: false }, task);
  assert.ok(readFileSync(used.access.path).equals(Buffer.concat([data], 20 * mib)));
});

test('a disk that is hashed in threads gets the right checksums, and damage to its file is found', async () => {
  const block_bytes = 1 << 16;
  const content = randomBytes(threaded_from_bytes + 3 * block_bytes);
  const layer = await driver.save(diskWith('large', content), series, 'large.qcow2', task);
  const path = join(root, 'web', layer.name);
  const file = readFileSync(path);
  assert.equal(layer.sha256, sha256(file));
  let expected = Buffer.from('skein-checksums-1 sha256 65536\n').toString('hex');
  for (let at = 0; at < content.length; at += block_bytes)
    expected +=
      (at / block_bytes).toString(16).padStart(8, '0') + sha256(content.subarray(at, at + block_bytes));
  assert.equal(readFileSync(join(root, 'web', layer.checksums!.name), 'hex'), expected);

  const { checksums, ...without } = layer;
  const [completed] = await driver.completeChecksums(series, [without], content.length, 'next.qcow2', task);
  assert.equal(completed!.checksums!.sha256, checksums!.sha256);

  const copy = diskWith('large-copy', Buffer.alloc(content.length));
  const restore = () => driver.load(series, [layer], content.length, { ...copy, is_new: true }, task);
  await restore();
  assert.ok(readFileSync(copy.access.path).equals(content));
  // The comparison reuses its buffers, and its last batch is incomplete.
  for (const at of [0, 40 * mib - 1, content.length - 1]) content[at]! ^= 1;
  writeFileSync(copy.access.path, content);
  const whole = { offset: 0, length: content.length };
  assert.equal(await driver.differences(series, [layer], copy.access, whole, task), 3 * block_bytes);
  file[file.length - 1]! ^= 1;
  writeFileSync(path, file);
  await assert.rejects(restore(), /its SHA-256 checksum is wrong/);
});

test('a thin volume is zeroed only where it has data', async () => {
  const layer = await driver.save(source, series, 'thin.qcow2', task);
  const before = Buffer.alloc(20 * mib + 512);
  for (const at of [5 * mib, 7 * mib - 1, 7 * mib, 16 * mib, before.length - 1]) before[at] = 7;
  const thin = diskWith('thin', before);
  await driver.load(series, [layer], data.length, { ...thin, is_new: false, is_thin: true }, task);
  assert.ok(readFileSync(thin.access.path).equals(Buffer.concat([data], before.length)));
  // Zeroing would punch holes into the file. So the allocated size shows that the unused ranges were not
  // written.
  assert.ok(statSync(thin.access.path).blocks * 512 > 19 * mib);
});

test('a directory of another node is written and read in pieces, and its errors are reported', async () => {
  const relayed = { store: driver.relay(store), folder: 'far' };
  const layer = await driver.save(source, relayed, 'a.qcow2', task);
  await driver.check(relayed, [layer], data.length, task);

  const writePiece: typeof store.writePiece = (folder, name, offset, bytes) =>
    offset > 0 ? Promise.reject(new Error('no space left')) : store.writePiece(folder, name, offset, bytes);
  const full = { store: driver.relay({ ...store, writePiece }), folder: 'far' };
  await assert.rejects(driver.save(source, full, 'b.qcow2', task), /no space left/);
});

test('a backup stops when its target is almost full, before it begins or while it runs', async () => {
  let free_bytes = 500 * mib;
  const space = async () => ({ free_bytes, total_bytes: 1_000 * mib });
  await driver.save(source, series, 'fits.qcow2', { ...task, space });
  const writePiece = () => {
    free_bytes = 99 * mib;
    return new Promise<void>(() => undefined);
  };
  const filling = { store: driver.relay({ ...store, writePiece }), folder: 'far' };
  for (const to of [filling, series])
    await assert.rejects(driver.save(source, to, 'more.qcow2', { ...task, space }), /less than 100 MiB free/);
});

test('a target that stops answering fails the transfer', async () => {
  const hung: BackupStore = driver.relay({ ...store, writePiece: () => new Promise(() => undefined) });
  const saving = driver.save(source, { store: hung, folder: 'far' }, 'c.qcow2', { ...task, timeout_s: 1 });
  await assert.rejects(saving, /made no progress for 1 s/);
});

test('damaged and forged files are refused', async () => {
  const good = await driver.save(source, series, 'good.qcow2', task);
  const bytes = readFileSync(join(root, 'web', good.name));
  function check(changed: Buffer, claims: Partial<Layer> = {}): Promise<void> {
    writeFileSync(join(root, 'web', 'bad.qcow2'), changed);
    return driver.check(series, [{ ...good, name: 'bad.qcow2', ...claims }], data.length, task);
  }
  const flipped = Buffer.from(bytes);
  flipped[2 * mib]! ^= 1;
  await assert.rejects(check(flipped), /web\/bad.qcow2: its SHA-256 checksum is wrong/);
  await assert.rejects(check(bytes.subarray(0, 3 * mib)), /too short/);

  // The forged layer names a file of the host as its backing file, and the manifest has the matching
  // checksum.
  const forged = Buffer.from(bytes);
  forged.writeBigUInt64BE(128n, 8);
  forged.writeUInt32BE(forged.write(source.access.path, 128), 16);
  await assert.rejects(check(forged, { sha256: sha256(forged) }), /metadata is damaged or was changed/);
});

test('names and links do not lead out of a target, and a missing directory is not an empty one', async () => {
  await assert.rejects(store.readTexts('web', ['../../source']), /invalid name/);
  await assert.rejects(store.files('..'), /invalid name/);
  symlinkSync(dir, join(root, 'linked'));
  await assert.rejects(store.remove('linked', ['source']), /is not a directory/);
  assert.deepEqual(await store.files('unknown'), []);
  await assert.rejects(driver.directory(join(dir, 'unmounted'), 60).files('web'), /does not exist/);
});
