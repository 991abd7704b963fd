import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { localHost } from '../source-host.ts';
import type { SourceGuest } from '../types.ts';
import { isBelow, isDataFile } from './own-paths.ts';
import { openSource } from './source.ts';
import { backingXml, bios, diskXml, domainXml } from './testing/samples.ts';

let dir: string;
beforeEach(() => {
  dir = realpathSync(mkdtempSync(join(tmpdir(), 'skein-saved-')));
  for (const name of ['saved', 'other']) mkdirSync(join(dir, name));
});
afterEach(() => rmSync(dir, { recursive: true }));

const sh = (script: string): unknown => execFileSync('sh', ['-ec', script], { cwd: join(dir, 'saved') });

async function read(devices: string, settings = bios, allowed: string[] = []): Promise<SourceGuest> {
  const path = join(dir, 'saved/web1.xml');
  writeFileSync(path, domainXml(devices, settings));
  const source = await openSource({ host: localHost(), path, allowed });
  assert.notEqual((await source.state('web1')).unknown, null);
  return source.describe((await source.list())[0]!);
}

test('a moved chain is found by its base names, and a doubtful one is refused', async () => {
  const [top, base] = [`${dir}/gone/top.qcow2`, `${dir}/gone/base.raw`];
  sh(`truncate -s 1M base.raw; qemu-img create -f qcow2 -u -F raw -b ${base} top.qcow2 2M`);
  for (const more of ['', backingXml(base, '<backingStore/>')]) {
    const { machine, content } = await read(diskXml(top, 'vda', more));
    assert.equal(machine.disks[0]!.size_bytes, 2 << 20);
    assert.match(JSON.stringify(content), /saved\/top.qcow2.*saved\/base.raw/);
  }
  await assert.rejects(read(diskXml(base)), /may be older than a snapshot/);
  await assert.rejects(read(diskXml(top, 'vda', '<backingStore/>')), /says that it has none/);
  await assert.rejects(read(diskXml(top).replace(/<driver.*/, '')), /gives no format/);
  await assert.rejects(read(diskXml(top) + diskXml(`${dir}/top.qcow2`, 'vdb')), /could be either/);
  await assert.rejects(read(diskXml(top) + diskXml(top, 'vdb')), /are the same file/);
  sh('cp base.raw ../other');
  await assert.rejects(read(diskXml(`${dir}/other/base.raw`)), /could be either/);
  await assert.rejects(read(diskXml(top), bios, [`${dir}/other`]), /could be either/);
});

test("files outside the XML's directory must be allowed", async () => {
  sh('truncate -s 1M ../other/a.raw; ln -s ../other/a.raw link.raw');
  sh('qemu-img create -f qcow2 -F raw -b ../other/a.raw top.qcow2');
  const outside = /outside the guest's own storage/;
  for (const path of [`${dir}/other/a.raw`, '../other/a.raw', 'link.raw', 'top.qcow2']) {
    await assert.rejects(read(diskXml(path)), outside);
    await read(diskXml(path), bios, [`${dir}/other`]);
  }
  await assert.rejects(read('', "<os firmware='efi'><nvram>link.raw</nvram></os>"), outside);
  await assert.rejects(
    read("<tpm><backend type='emulator'><source type='file' path='link.raw'/></backend></tpm>"),
    outside,
  );
});

test("the system's files and hidden files are no disks", () => {
  const file = (path: string) => ({ path, size_bytes: 1, stamp: '' });
  for (const path of [
    '/etc/a',
    '/proc/1/a',
    '/dev/shm/a',
    '/home/u/.ssh/a',
    '/home/u/.config/libvirt/secrets/a',
  ])
    assert.deepEqual([isDataFile(file(path)), isBelow(file(path), ['/'])], [false, false], path);
  for (const path of ['/srv/a.img', '/libvirt/a', '/run/media/u/a', '/home/u/.local/share/libvirt/images/a'])
    assert.ok(isDataFile(file(path)), path);
  assert.ok(isBelow(file('/home/u/.vms/a'), ['/home/u/.vms']));
});

/** Each variable has a name, a GUID, a state and one byte of data. */
function store(size_bytes: number, ...variables: (readonly [string, string, number, number])[]): Buffer {
  const bytes = Buffer.alloc(size_bytes, 0xff);
  bytes.writeUInt32LE(size_bytes, 32);
  bytes.write('_FVH', 40);
  bytes.write('782cf3aa7b949a43a1802e144ec37792', 72, 'hex');
  let at = 100;
  for (const [name, guid, state, data] of variables) {
    const name_bytes = bytes.write(`${name}\0`, at + 60, 'utf16le');
    bytes.set([0xaa, 0x55, state], at);
    bytes.set([name_bytes, 0, 0, 0, 1, 0, 0, 0, ...Buffer.from(guid, 'hex')], at + 36);
    bytes[at + 60 + name_bytes] = data;
    at += (64 + name_bytes) & ~3;
  }
  return bytes;
}

test('Secure Boot needs capable firmware, a platform key, and its switch on', async () => {
  const key = ['PK', '61dfe48bca93d211aa0d00e098032b8c', 0x3f, 1] as const;
  const off = ['SecureBootEnable', 'c70ba3f008af564599c4001009c93a44', 0x3f, 0] as const;
  async function outcome(bytes: Buffer, secure = 'yes', format = 'raw'): Promise<readonly boolean[]> {
    writeFileSync(join(dir, 'saved/plain'), bytes);
    sh(`qemu-img convert -f raw -O ${format} plain vars`);
    const loader = `<loader type='pflash' secure='${secure}'>/code.fd</loader>`;
    const { machine, content } = await read('', `<os>${loader}<nvram format='${format}'>vars</nvram></os>`);
    return [machine.secure_boot, content.uefi_variables !== undefined];
  }
  assert.deepEqual(await outcome(store(0x84000, key)), [true, true]);
  assert.deepEqual(await outcome(store(0x84000, key), 'yes', 'qcow2'), [true, true]);
  assert.deepEqual(await outcome(store(0x84000, key), 'no'), [false, true]);
  assert.deepEqual(await outcome(store(0x84000, key, off)), [false, true]);
  assert.deepEqual(await outcome(store(0x84000, ['PK', key[1], 0x3c, 1])), [false, true]);
  assert.deepEqual(await outcome(store(0x20000, key)), [true, false]);
});
