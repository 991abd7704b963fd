import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { writeRawFile } from '../../../src/drivers/image/raw-file.ts';
import type { Terminal } from '../../runtime/terminal.ts';
import { imageChain, isWithin } from '../image-chain.ts';
import { localHost } from '../source-host.ts';
import type { DiskContent, SourceFile, SourceGuest, SourceHost } from '../types.ts';
import { vmdkChain } from '../vmware/vmdk-chain.ts';
import { needSameContent } from './checksums.ts';
import { copyGuest } from './copy-guest.ts';
import { spaceFor } from './copy-size.ts';
import { fetchFile } from './fetch-file.ts';
import { needReadable } from './readable.ts';
import { allocatedBytes, openStaging } from './staging.ts';

const mib = 1 << 20;
const host = localHost();
const { signal } = new AbortController();

function rig(t: TestContext) {
  const top = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'import-')));
  t.after(() => fs.rmSync(top, { recursive: true }));
  const cwd = join(top, `it's a "$(guest)"`);
  fs.mkdirSync(cwd);
  const said: string[] = [];
  const chain = (name: string, format = 'qcow2') =>
    imageChain(host, [{ path: join(cwd, name), format }], ({ path }) => isWithin(path, [cwd]));
  /** Returns the disk as the agent would write it. */
  async function imported(name: string, format?: string) {
    using staging = openStaging(top, 'guest');
    const terminal = { err: (text: string) => void said.push(text), now_ms: Date.now } as Terminal;
    const task = { host, terminal, dir: staging.dir, signal };
    const { disks } = await copyGuest(task, { disks: [await chain(name, format)] });
    fs.writeFileSync(join(top, 'out'), '');
    await writeRawFile(disks[0]!, join(top, 'out'), top, signal);
    return fs.readFileSync(join(top, 'out'));
  }
  const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd, maxBuffer: 64 * mib });
  return { top, cwd, said, chain, imported, sh };
}

/** Counts the bytes of a copy, and breaks the connection after `limit` of them. */
async function fetched(file: SourceFile, path: string, limit = Infinity) {
  let bytes = 0;
  const remote = {
    destination: 'source',
    attempt: (argv) => host.attempt(argv),
    async *stream(argv) {
      for await (const chunk of host.stream(argv)) {
        bytes += chunk.length;
        if (bytes > limit) throw new Error('broken');
        yield chunk;
      }
    },
  } as SourceHost;
  await fetchFile(remote, file, path, { advance: () => undefined, resume: () => undefined });
  execFileSync('cmp', [file.path, path]);
  return bytes;
}

test('a backing chain is copied as it is now, and a copy is reused until it changes', async (t) => {
  const { sh, imported, said } = rig(t);
  sh(`head -c 3M /dev/urandom > base
    qemu-img create -f qcow2 -F raw -b base middle; qemu-io -c 'write -P 1 0 1M' middle
    qemu-img create -f qcow2 -F qcow2 -b middle top 4M; qemu-img snapshot -c old top
    qemu-io -c 'write -z 64k 64k' -c 'write -P 2 3M 512' top`);
  const current = () => sh('qemu-img convert top now; cat now');
  for (const _ of [1, 2]) assert((await imported('top')).equals(current()));
  assert.match(said.at(-1)!, /earlier copy/);
  sh(`touch -r top time; qemu-io -c 'write -P 3 3M 512' top; touch -r time top`);
  assert((await imported('top')).equals(current()));
});

test('a raw disk stays raw, whichever header its guest has written', async (t) => {
  const { sh, imported } = rig(t);
  for (const make of ['qemu-img create -f qcow2 disk 1M', 'echo a | gzip > disk', ': > disk']) {
    sh(`${make}; head -c 2M /dev/urandom >> disk; truncate -s 2M disk`);
    assert((await imported('disk', 'raw')).equals(sh('cat disk')), make);
  }
});

test('an image that refers to foreign files or is unreadable is refused with the cause', async (t) => {
  const { sh, imported } = rig(t);
  sh('echo secret > ../other; ln -s ../other link');
  const create = 'qemu-img create -f qcow2';
  for (const [script, cause] of [
    [`${create} -F raw -b ../other a`, /outside the guest's own storage/],
    [`${create} -F raw -b link a`, /outside the guest's own storage/],
    [`${create} -u -F raw -b null-co:// a 1M`, /not a file/],
    [`${create} -u -F raw -b gone a 1M`, /does not exist/],
    [`${create} -u -F qcow2 -b ./a a 1M`, /a loop/],
    [`${create} -o data_file=data a 1M`, /external data file/],
    [`${create} --object secret,id=s,data=x -o encrypt.format=aes,encrypt.key-secret=s a 1M`, /encrypted/],
    [`${create} a 4M; qemu-io -c 'write 0 4M' a; truncate -s 2M a`, /is damaged/],
    ['rm a; mkfifo a', /neither a regular file nor a block device/],
  ] as const) {
    sh(script);
    await assert.rejects(imported('a'), cause);
  }
});

for (const kind of ['file', 'device'])
  test(`the copy of a ${kind} continues only where the source is unchanged`, async (t) => {
    const { top } = rig(t);
    const [path, copy] = [join(top, 'disk'), join(top, 'copy')];
    const file = async () => ({ ...(await host.file(path))!, ...(kind === 'device' && { stamp: null }) });
    fs.writeFileSync(path, randomBytes(6 * mib + 512));
    await assert.rejects(fetched(await file(), copy, 4.5 * mib), /broken/);
    assert.equal(await fetched(await file(), copy), 2 * mib + 512);
    fs.writeFileSync(path, Buffer.alloc(mib), { flag: 'r+' });
    assert.equal(await fetched(await file(), copy), 6 * mib + 512);
    await assert.rejects(fetched({ ...(await file()), size_bytes: 7 * mib }, copy), /cannot be read beyond/);
  });

test('zeros take no space, and most of them stay off the network', async (t) => {
  const { top, cwd, sh } = rig(t);
  sh('for at in 3 30000 599999; do dd if=/dev/urandom of=disk bs=1k count=5 seek=$at status=none; done');
  const file = (await host.file(join(cwd, 'disk')))!;
  assert((await fetched(file, join(top, 'a'))) <= 3 * mib);
  assert((await fetched({ ...file, stamp: null }, join(top, 'b'))) < 513 * mib);
  assert(allocatedBytes(top) < mib);
});

test('a staging directory belongs to one command, and must be private', (t) => {
  const { top } = rig(t);
  const first = openStaging(top, 'guest');
  assert.throws(() => openStaging(top, 'guest'), /already importing/);
  first[Symbol.dispose]();
  fs.mkdirSync(first.dir, { mode: 0o755 });
  assert.throws(() => openStaging(top, 'guest'), /not private/);
});

const quiet = { err: () => undefined, now_ms: Date.now } as unknown as Terminal;

async function copyOf(top: string, disk: DiskContent) {
  using staging = openStaging(top, 'guest');
  return await copyGuest({ host, terminal: quiet, dir: staging.dir, signal }, { disks: [disk] });
}

test('a VMDK that ends within its last grain is refused', async (t) => {
  const { top, cwd, sh } = rig(t);
  const copy = async () => copyOf(top, await vmdkChain(host, join(cwd, 'a.vmdk'), () => true));
  sh(`qemu-img create -f vmdk a.vmdk 4100k; qemu-io -c 'write 4M 4k' -c 'write 1M 128k' a.vmdk`);
  await copy();
  sh('truncate -s -512 a.vmdk');
  await assert.rejects(copy(), /a.vmdk is truncated/);
});

test('a write to a device or a Ceph image is found although the source has no record of it', async (t) => {
  const { top, cwd, sh } = rig(t);
  const [path, size_bytes] = [join(cwd, 'disk'), 2 * mib + 512];
  for (const disk of [
    { kind: 'chain', size_bytes, layers: [{ format: 'raw', file: { path, size_bytes, stamp: null } }] },
    { kind: 'program', size_bytes, argv: ['cat', path] },
  ] as const) {
    sh(`head -c ${size_bytes} /dev/urandom > disk`);
    const { checksums } = await copyOf(top, disk);
    await needSameContent(host, quiet, checksums);
    fs.writeFileSync(path, 'another host', { flag: 'r+' });
    await assert.rejects(needSameContent(host, quiet, checksums), /changed on the source/);
  }
});

const guestOf = (disk: DiskContent) => ({ content: { disks: [disk] } }) as unknown as SourceGuest;

test('the space for merging includes what a compressed layer grows by', async (t) => {
  const { sh, chain } = rig(t);
  sh(`yes | head -c 24M > data; qemu-img convert -c -f raw -O qcow2 data base
    qemu-img create -f qcow2 -F qcow2 -b base top 1G; qemu-io -c 'write 900M 1M' top
    qemu-img convert -O qcow2 top merged`);
  const { most, kept } = await spaceFor(host, [await chain('top')]);
  const merged_bytes = Number(sh('stat -c %s merged'));
  for (const bytes of [most, kept]) assert(bytes >= merged_bytes && bytes < 32 * mib, String(bytes));
});

test('a truncated image is found without a copy', async (t) => {
  const { sh, chain } = rig(t);
  for (const options of ['compat=0.10', 'extended_l2=on', 'cluster_size=512', 'preallocation=metadata']) {
    sh(`qemu-img create -f qcow2 -o ${options} disk 8M; qemu-io -c 'write 1M 3M' disk`);
    await needReadable(host, guestOf(await chain('disk')), quiet);
    sh('truncate -s 2M disk');
    await assert.rejects(needReadable(host, guestOf(await chain('disk'))), /disk is damaged/, options);
  }
});

test('a disk that cannot be read to its end is found without a copy', async (t) => {
  const { sh, chain } = rig(t);
  sh('head -c 3M /dev/urandom > disk');
  const guest = guestOf(await chain('disk', 'raw'));
  await needReadable(host, guest, quiet);
  sh('truncate -s 2M disk');
  await assert.rejects(needReadable(host, guest), /disk cannot be read: it ends after/);
  sh('rm disk');
  await assert.rejects(needReadable(host, guest), /cannot be read: dd: .*No such file/);
  const program = (script: string) => guestOf({ kind: 'program', size_bytes: 3, argv: ['sh', '-c', script] });
  await needReadable(host, program('printf abc'), quiet);
  await needReadable(host, program('printf a'));
  await assert.rejects(
    needReadable(host, program('printf a; echo I/O error >&2'), quiet),
    /read: I\/O error/,
  );
});
