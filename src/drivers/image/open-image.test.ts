import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { runCommand } from '../process/run-command.ts';
import { needsRoot } from '../testing/needs.ts';
import { readSource } from './source.ts';
import { disk, serve, setUp, skip, task } from './testing/fixtures.ts';
import { unprivileged } from './unprivileged.ts';

/**
 * Sets up the driver. `written` writes an image to a volume whose bytes are all 1, and returns the volume's
 * contents.
 */
async function withVolume(t: TestContext) {
  const rig = await setUp(t);
  const path = join(rig.dir, 'volume');
  const written = (source: string, size = 6 << 20) =>
    rig.driver.open(source, size, task, async (image) => {
      const volume = Buffer.alloc(size, 1);
      if (image.kind === 'stream') {
        for await (const { offset, bytes } of image.pieces) bytes.copy(volume, offset);
        return volume;
      }
      if (image.kind === 'raw') {
        (await image.read((from) => from.read(image.disk_bytes, 0))).copy(volume);
        return volume;
      }
      writeFileSync(path, volume);
      await image.writeTo({ path, size_mib: size >> 20 });
      return readFileSync(path);
    });
  const refused = (source: string, message: RegExp, size = 6 << 20) =>
    assert.rejects(
      rig.driver.open(source, size, task, () => assert.fail('it was accepted')),
      message,
    );
  return { ...rig, written, refused };
}

const expected = Buffer.concat([disk, Buffer.alloc(2 << 20, 1)]);
const convert = (format: string, to = 'out') => `qemu-img convert -f raw -O ${format} raw ${to}`;

test('a raw image is read from a file or a URL, with or without its length', async (t) => {
  const { dir, written, refused } = await withVolume(t);
  const url = await serve(t, ({ url }, answer) => {
    if (url === '/moved') answer.writeHead(302, { location: '/' }).end();
    else if (url === '/') answer.end(disk);
    else answer.writeHead(200).end(disk);
  });
  for (const source of [join(dir, 'raw'), url, `${url}/moved`, `${url}/chunked`])
    assert.ok((await written(source)).equals(expected), source);
  await refused(url, /is larger than the disk/, disk.length - 1);
  await assert.rejects(written(`${url}/chunked`, disk.length - 1), /is larger than the disk/);
});

const formats = {
  qcow2: convert('qcow2 -c'),
  'a qcow2 that only its owner may read': `${convert('qcow2')}; chmod 600 out`,
  'a VMDK': convert('vmdk -o subformat=streamOptimized'),
  'a VDI': convert('vdi'),
  'a VHD': convert('vpc -o force_size'),
  'a VHDX': convert('vhdx -o block_size=1M'),
  'raw in a sparse tar.gz': 'cp --sparse=always raw disk.raw; tar --format=oldgnu -Sczf out disk.raw',
  'raw in a sparse pax archive with other files':
    'cp --sparse=always raw "dïsk [1]"; echo >notes; ln -s raw link.img; tar --format=pax -Scf out notes link.img d*',
  'qcow2 in a zip': `mkdir vm; ${convert('qcow2', '"vm/dïsk [1].qcow2"')}; echo >vm/README; zip -1r out.zip vm; mv out.zip out`,
  'raw in gzip': 'gzip -1 <raw >out',
  'raw in zstd': 'zstd <raw >out',
  'raw in bzip2': 'bzip2 -1 <raw >out',
  'qcow2 in xz': `${convert('qcow2', 'inner')}; xz -0 <inner >out`,
};
for (const [name, command] of Object.entries(formats))
  test(`${name} replaces the start of the volume and keeps the rest`, { skip }, async (t) => {
    const { make, written } = await withVolume(t);
    assert.ok((await written(make(command))).equals(expected));
  });

test('a qcow2 from a URL leaves no temporary file, and neither does an earlier agent', {
  skip,
}, async (t) => {
  const { make, written, refused, cache_dir } = await withVolume(t);
  const bytes = readFileSync(make(`mkdir cache; touch cache/temporary-old; ${convert('qcow2')}`));
  const url = await serve(t, (_, answer) => answer.end(bytes));
  assert.ok((await written(url)).equals(expected));
  await refused(url, /the image \(4194304 bytes\) is larger than the disk/, 3 << 20);
  assert.deepEqual(readdirSync(cache_dir), []);
});

test('an image that refers to another file is refused', { skip }, async (t) => {
  const { make, refused } = await withVolume(t);
  for (const command of [
    'qemu-img create -f qcow2 -F raw -b $PWD/raw out',
    'qemu-img create -f qcow2 -o data_file=$PWD/data out 1M',
    'qemu-img create -f vmdk -o subformat=monolithicFlat out 1M',
    `${convert('vmdk', 'parent')}; qemu-img create -f vmdk -F vmdk -b $PWD/parent out`,
  ])
    await refused(make(command), /it refers to other files/);
});

test('a file that is not a disk image, or is damaged, is refused with the reason', { skip }, async (t) => {
  const { make, refused, written } = await withVolume(t);
  await refused('/nowhere', /image \/nowhere: ENOENT/);
  await refused('/dev/zero', /expected a regular file/);
  await refused(make(': >out'), /it is empty/);
  await refused(await serve(t, (_, answer) => answer.writeHead(404).end('no')), /answered 404/);
  await refused(
    make('cp raw two; tar -cf out raw two'),
    /2 files that could be the disk, such as "raw", "two"/,
  );
  await refused(make('ln -s raw link.img; tar -czf out link.img'), /contains no disk image/);
  await refused(make('tar -c raw | head -c 99999 >out'), /not a complete tar archive/);
  await refused(make('mkdir in; cd in; tar -cPf ../out ../raw'), /Member name contains '..'/);
  await refused(make('tar -cf inner raw; tar -cf out inner'), /it contains a tar archive/);
  await refused(make('zip -0 -P secret out.zip raw; mv out.zip out'), /needs a password/);
  await refused(make(convert('qed')), /it is a QED image.*convert it first/);
  await refused(make(String.raw`printf '\n<!DOCTYPE html>\n<title>Log in</title>' >out`), /it is a web page/);
  await refused(make(`${convert('qcow2', 'inner')}; head -c 30 inner >out`), /not a valid qcow2 image/);
  await assert.rejects(
    written(make('gzip -1 <raw | head -c -99 >out')),
    /gzip cannot unpack it: .*unexpected end/,
  );
});

test('a parser has no privileges and no network', {
  skip: needsRoot(),
}, async () => {
  const argv = await unprivileged(['cat', '/proc/self/status', '/proc/self/net/dev', '/proc/self/limits']);
  const { stdout } = await runCommand(argv, { timeout_ms: 30_000 });
  assert.match(stdout, /^Uid:(\t65533){4}$[\s\S]*^CapEff:\t0+$[\s\S]*^NoNewPrivs:\t1$/m);
  assert.match(stdout, /^ +lo: +0 +0 /m);
  assert.match(stdout, /^Max address space +4294967296/m);
});

test('a download that is cut, stalls or is canceled fails, and its connection ends', async (t) => {
  const closed: Promise<unknown>[] = [];
  const url = await serve(t, ({ url }, answer) => {
    closed.push(once(answer, 'close'));
    answer.writeHead(200, { 'content-length': disk.length });
    answer.write(disk.subarray(0, 1 << 20), () => url === '/cut' && answer.destroy());
  });
  await assert.rejects(Readable.from(readSource(`${url}/cut`, task.signal)).toArray(), /terminated/);
  await assert.rejects(
    Readable.from(readSource(url, task.signal, undefined, 200)).toArray(),
    /less than 1 MiB was received in 0.2 s/,
  );
  const job = new AbortController();
  const pieces = readSource(url, job.signal);
  await pieces.next();
  const waiting = pieces.next();
  job.abort();
  await assert.rejects(waiting, /was canceled/);
  await Promise.all(closed);
});
