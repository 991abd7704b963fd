import assert from 'node:assert/strict';
import { closeSync, ftruncateSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { withChunks } from '../../../drivers/export/data-chunks.ts';
import { chunk_bytes, window_bytes } from '../../../drivers/export/types.ts';
import { needsPrograms } from '../../../drivers/testing/needs.ts';
import { cutIntoChunks, dataChunks, joinChunks } from './export-chunks.ts';
import { serveExports } from './export-server.ts';

const all = <T>(items: AsyncIterable<T>): Promise<T[]> => Readable.from(items).toArray();

test('only the chunks with data are read from a sparse file, up to its last byte', {
  skip: await needsPrograms('qemu-img'),
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'chunks-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'disk');
  const last = window_bytes + 7 * chunk_bytes;
  const file = openSync(path, 'w');
  ftruncateSync(file, last + 3);
  writeSync(file, 'ab', 3 * chunk_bytes - 1);
  writeSync(file, '\0', 9 * chunk_bytes);
  writeSync(file, 'end', last);
  closeSync(file);
  let reads = 0;
  const chunks = await withChunks({ kind: 'file', path }, last + 3, t.signal, ({ map, read }) => {
    const counted = (offset: number) => read(offset).finally(() => reads++);
    return all(dataChunks({ map, read: counted }, last + 3, { progress: () => undefined }));
  });
  assert.deepEqual(
    chunks.map(({ offset, bytes }) => [offset, Buffer.from(bytes.filter(Boolean)).toString()]),
    [
      [2 * chunk_bytes, 'a'],
      [3 * chunk_bytes, 'b'],
      [last, 'end'],
    ],
  );
  assert.ok(reads < 20, `${reads} chunks were read`);
});

test('a stream that is cut into chunks and joined without its zero chunks is unchanged', async () => {
  for (const end of ['', 'y']) {
    const parts = [
      Buffer.alloc(chunk_bytes + 5),
      Buffer.from('x'),
      Buffer.alloc(2 * chunk_bytes),
      Buffer.from(end),
    ];
    const whole = Buffer.concat(parts);
    const kept = (await all(cutIntoChunks(Readable.from(parts)))).filter(({ bytes }) => bytes.some(Boolean));
    assert.equal(kept.length, 1 + end.length);
    assert.ok(Buffer.concat(await all(joinChunks(Readable.from(kept), whole.length))).equals(whole));
  }
});

test('only a node with an open step may write that export or read that dump', async () => {
  const steps = [
    { verb: 'export.send', status: 'open', node: 'n1', args: { to: 'n2', name: 'web' } },
    { verb: 'export.restore', status: 'open', node: 'n1', args: { from: 'n2', path: '/export/web/a' } },
    { verb: 'export.send', status: 'done', node: 'n1', args: { to: 'n2', name: 'old' } },
  ];
  const handlers = new Map<string, (member: number, params: object, ctx: object) => Promise<unknown>>();
  serveExports({
    state: { list: () => steps, get: () => ({ member: 1 }) },
    drivers: { backup: { openDraft: () => undefined, withChunks: () => [0] } },
    mesh: { handle: handlers.set.bind(handlers) },
    node_uuid: 'n2',
    catchUp: () => Promise.resolve(),
  } as never);
  const call = (method: string, member: number, params: object) => handlers.get(method)!(member, params, {});
  assert.equal(await call('export.open', 1, { name: 'web' }), null);
  assert.deepEqual(await call('export.map', 1, { path: '/export/web/a' }), [0]);
  for (const method of handlers.keys()) {
    await assert.rejects(call(method, 3, { name: 'web', path: '/export/web/a' }), /has no open step/);
    await assert.rejects(call(method, 1, { name: 'old', path: '/export/web/b' }), /has no open step/);
  }
});
