/** Images from real files and a real server. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { readOsImage } from './os-image.ts';
import type { ImagePiece } from './types.ts';

const image = randomBytes((2 << 20) + 17);
const never = new AbortController().signal;

async function serve(t: TestContext, answer: RequestListener): Promise<string> {
  const server = createServer(answer).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function fileWith(t: TestContext, bytes: Uint8Array): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), 'skein-image-'));
  t.after(() => rm(dir, { recursive: true }));
  await writeFile(join(dir, 'image'), bytes);
  return join(dir, 'image');
}

const first = (source: string, most_bytes = image.length) => readOsImage(source, most_bytes, never).next();
const whole = (source: string, most_bytes = image.length) =>
  Readable.from(readOsImage(source, most_bytes, never)).toArray() as Promise<ImagePiece[]>;

test('an image comes in order, from a file or a URL, with or without its length', async (t) => {
  const url = await serve(t, ({ url }, answer) => {
    if (url === '/moved') answer.writeHead(302, { location: '/' }).end();
    else if (url === '/') answer.end(image);
    else answer.writeHead(200).end(image);
  });
  for (const source of [await fileWith(t, image), url, `${url}/moved`, `${url}/chunked`]) {
    const pieces = await whole(source);
    assert.deepEqual(
      pieces.map(({ offset }) => offset),
      [0, 1 << 20, 2 << 20],
    );
    assert.ok(Buffer.concat(pieces.map(({ bytes }) => bytes)).equals(image), source);
    const is_unknown = source.endsWith('chunked');
    await assert.rejects(
      (is_unknown ? whole : first)(source, image.length - 1),
      /bytes\) is larger than the disk/,
    );
  }
});

test('what is no raw image is refused before its first piece', async (t) => {
  await assert.rejects(first('/nowhere'), /image \/nowhere: ENOENT/);
  await assert.rejects(first('/dev/zero'), /expected a regular file/);
  await assert.rejects(first(await fileWith(t, Buffer.alloc(0))), /empty/);
  await assert.rejects(first(await fileWith(t, Buffer.from('QFI\xfb....', 'latin1'))), /qcow2/);
  await assert.rejects(first(await serve(t, (_, answer) => answer.writeHead(404).end('no'))), /answered 404/);
});

test('a download that is cut, stalls or is canceled fails, and its connection ends', async (t) => {
  const closed: Promise<unknown>[] = [];
  const url = await serve(t, ({ url }, answer) => {
    closed.push(once(answer, 'close'));
    answer.writeHead(200, { 'content-length': image.length });
    answer.write(image.subarray(0, 1 << 20), () => url === '/cut' && answer.destroy());
  });
  await assert.rejects(whole(`${url}/cut`), /terminated/);
  await assert.rejects(
    Readable.from(readOsImage(url, image.length, never, 200)).toArray(),
    /less than 1 MiB was received in 0.2 s/,
  );
  const job = new AbortController();
  const pieces = readOsImage(url, image.length, job.signal);
  await pieces.next();
  const waiting = pieces.next();
  job.abort();
  await assert.rejects(waiting, /was canceled/);
  await Promise.all(closed);
});

const converted = (format: string) => `qemu-img convert -f raw -O ${format} image out`;
const not_raw: readonly (readonly [name: string, command: string])[] = [
  ...['gzip', 'xz', 'lzma', 'zstd', 'bzip2', 'lz4'].map((name) => [name, `${name} <image >out`] as const),
  ['zip', 'zip -q - image >out'],
  ['tar', 'tar -cf out image'],
  ...['qcow', 'qcow2', 'QED', 'VMDK', 'VDI', 'VHDX', 'Parallels'].map(
    (name) => [name, converted(name.toLowerCase())] as const,
  ),
  ['VHD', converted('vpc')],
  ['web page', String.raw`printf '\n<!DOCTYPE html>\n<title>Log in</title>' >out`],
  ['web page', `printf '<?xml version="1.0"?><Error>AccessDenied</Error>' >out`],
];
for (const [name, command] of not_raw) {
  const program = command.split(' ')[0]!;
  const skip = spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0 && `${program} is not installed`;
  test(`${name} is refused before the first piece, from a path and from a URL`, { skip }, async (t) => {
    const cwd = dirname(await fileWith(t, Buffer.alloc(1 << 16, 'disk')));
    execFileSync('sh', ['-c', command], { cwd, timeout: 60_000 });
    const bytes = await readFile(join(cwd, 'out'));
    for (const source of [join(cwd, 'out'), await serve(t, (_, answer) => answer.end(bytes))])
      await assert.rejects(
        readOsImage(source, 1 << 30, never).next(),
        new RegExp(`it is an? ${name} .*: expected a raw disk image; `),
      );
  });
}
