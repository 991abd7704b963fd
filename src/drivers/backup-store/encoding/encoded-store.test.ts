import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parseAgeKey } from '../../../text/age-key.ts';
import { backup_store_driver as driver } from '../store-driver.ts';
import type { RemoteDirectory, TransferTask } from '../types.ts';

const dir = mkdtempSync(join(tmpdir(), 'skein-encoding-'));
after(() => rmSync(dir, { recursive: true, force: true }));

const newKey = (): string => parseAgeKey(String(execFileSync('age-keygen', { stdio: 'pipe' })))!;
const key = newKey();
const directory = driver.directory(dir, 60);
const task: TransferTask = { signal: new AbortController().signal, timeout_s: 60, progress: () => undefined };
const size_bytes = 12 << 20;
const disk = { access: { kind: 'file', path: join(dir, 'disk') }, size_bytes } as const;
writeFileSync(disk.access.path, randomBytes(size_bytes).fill('text', 8 << 20));

for (const encoding of [
  { key, compress: true },
  { key, compress: false },
  { key: null, compress: true },
]) {
  const store = driver.encoded(directory, encoding);
  test(`a ${store.suffix} file is refused if it is changed, cut off or extended`, async () => {
    const series = { store, folder: `web${store.suffix}` };
    const layer = await driver.save(disk, series, 'a.qcow2', task);
    const path = join(dir, series.folder, `a.qcow2${store.suffix}`);
    const good = readFileSync(path);
    assert.equal(good.length, layer.stored!.size_bytes);
    assert.equal(good.length < size_bytes, encoding.compress);
    await driver.check(series, [layer], size_bytes, task);
    for (const bad of [
      good.with(1 << 20, good[1 << 20]! ^ 1),
      good.subarray(0, -1),
      Buffer.concat([good, good]),
    ]) {
      writeFileSync(path, bad);
      await assert.rejects(driver.check(series, [layer], size_bytes, task), /damaged|longer than/);
    }
    await store.writeText(series.folder, 'a.json', 'é');
    assert.deepEqual(await store.readTexts(series.folder, ['b.json', 'a.json']), [null, 'é']);
    await store.remove(series.folder, ['a.json', layer.name, layer.checksums!.name]);
    assert.deepEqual(readdirSync(join(dir, series.folder)), []);
  });
}

test('a text is only believed if it was written to its path with the secret key', async () => {
  const store = driver.encoded(directory, { key, compress: false });
  await store.writeText('texts', 'good', '{}');
  await directory.writeText('texts', 'plain', '{}');
  await driver.encoded(directory, { key: newKey(), compress: false }).writeText('texts', 'other', '{}');
  copyFileSync(join(dir, 'texts/good.age'), join(dir, 'texts/moved.age'));
  const recipient = String(execFileSync('age-keygen', ['-y'], { input: key })).trim();
  execFileSync('age', ['-a', '-r', recipient, '-o', join(dir, 'texts/public.age')], {
    input: `${'0'.repeat(64)}\n{}`,
  });
  assert.deepEqual(await store.readTexts('texts', ['plain', 'other', 'moved', 'public', 'good']), [
    null,
    null,
    null,
    null,
    '{}',
  ]);
});

test('the errors and stalls of a target are noticed behind the programs', async () => {
  const relayed = (faults: Partial<RemoteDirectory>) => ({
    store: driver.encoded(driver.relay({ ...directory, ...faults }), { key, compress: true }),
    folder: 'far',
  });
  const fail = () => Promise.reject(new Error('the disk has failed'));
  const layer = await driver.save(disk, relayed({}), 'a.qcow2', task);
  await driver.check(relayed({}), [layer], size_bytes, task);
  await assert.rejects(
    driver.check(relayed({ readPiece: fail }), [layer], size_bytes, task),
    /disk has failed/,
  );
  await assert.rejects(driver.save(disk, relayed({ writePiece: fail }), 'b.qcow2', task), /disk has failed/);
  const hung = relayed({ writePiece: () => new Promise(() => undefined) });
  await assert.rejects(driver.save(disk, hung, 'c.qcow2', { ...task, timeout_s: 1 }), /no progress/);
});
