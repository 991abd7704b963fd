import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { randomFrom } from '../../../src/placement/model/random.ts';
import { type ArchivedPiece, ImportError, type SourceGuest } from '../types.ts';
import { openSource } from './source.ts';
import { refusal, Scratch } from './testing/support.ts';
import { sealed, vmaParts } from './testing/write-vma.ts';
import { readVmaData } from './vma.ts';

type Disks = Record<string, Buffer>;

function sparseDisk(sectors: number, random: () => number): Buffer {
  const disk = Buffer.alloc(sectors * 512);
  for (let count = 0; count < 8; count++)
    disk
      .subarray(random() * disk.length)
      .subarray(0, random() * 150_000)
      .fill(String(random()));
  return disk.fill(1, disk.length - 1);
}

async function assertRestores(pieces: AsyncIterable<ArchivedPiece>, disks: Disks): Promise<void> {
  const copies = new Map(Object.entries(disks).map(([name, { length }]) => [name, Buffer.alloc(length)]));
  for await (const { name, offset, bytes } of pieces) copies.get(name)!.set(bytes, offset);
  for (const [name, copy] of copies) assert.ok(copy.equals(disks[name]!), `${name} differs`);
}

function piecesOf(parts: readonly Buffer[], chunk_bytes = 65_536): AsyncIterable<ArchivedPiece> {
  async function* chunks(bytes: Buffer): AsyncGenerator<Buffer> {
    for (let at = 0; at < bytes.length; at += chunk_bytes) yield bytes.subarray(at, at + chunk_bytes);
  }
  return readVmaData(chunks(Buffer.concat(parts)), '07'.repeat(16));
}

async function describe(scratch: Scratch, name: string, bytes: Buffer): Promise<SourceGuest> {
  const source = await openSource({ host: scratch.host, path: scratch.write(name, bytes), allowed: [] });
  const [id = ''] = await source.list();
  assert.deepEqual(await source.state(id), { obstacles: [], unknown: null });
  return source.describe(id);
}

test('generated archives are restored, whatever the order of their clusters', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const random = randomFrom(seed);
    const disks = Object.fromEntries(
      [...'abc'].map((name) => [name, sparseDisk(Math.ceil(random() * 6_000), random)]),
    );
    await assertRestores(
      piecesOf(vmaParts({}, disks, seed % 2 ? random : undefined), 301 + seed * 4_001),
      disks,
    );
  }
});

test('damage and truncation are noticed, also between extents', async () => {
  const [header, first, last] = vmaParts({}, { a: sparseDisk(8_192, randomFrom(1)) }) as [
    Buffer,
    Buffer,
    Buffer,
  ];
  const changed = (part: Buffer, at: number): Buffer => Buffer.from(part).fill(99, at, at + 1);
  for (const [parts, cause] of [
    [[header.subarray(0, 5_000)], /truncated: it ends after 5000/],
    [[header], /truncated: 4096 KiB of "a"/],
    [[header, first], /truncated: 320 KiB of "a"/],
    [[header, first, last.subarray(0, -1)], /truncated/],
    [[header, first, first], /twice/],
    [[changed(header, 16_000)], /header has a wrong checksum/],
    [[header, changed(first, 511)], /byte 16384 has a wrong checksum/],
    [[header, sealed(changed(first, 9))], /does not belong/],
    [[header, sealed(changed(first, 6))], /number of blocks/],
    [[header, sealed(changed(first, 43))], /unknown disk 99/],
    [[header, sealed(changed(first, 44))], /beyond the end/],
    [[sealed(changed(header, 4_136))], /more than 64 TiB/],
    [[sealed(changed(header, 9))], /replaced/],
  ] as const)
    await assert.rejects(Array.fromAsync(piecesOf(parts)), refusal(cause));
});

test('mutated headers with right checksums are read or refused', async () => {
  const original = vmaParts({ a: 'b' }, { a: Buffer.alloc(8_192, 1) });
  for (let seed = 0; seed < 1_000; seed++) {
    const random = randomFrom(seed);
    const parts = original.map((part) => Buffer.from(part));
    const start = [0, 2_044, 3_068, 4_128, 12_288][seed % 6];
    parts[start === undefined ? 1 : 0]![(start ?? 0) + Math.floor(random() * 60)] = random() * 256;
    await Array.fromAsync(piecesOf(parts.map(sealed))).catch((error) =>
      assert.ok(error instanceof ImportError, `seed ${seed}: ${error}`),
    );
  }
});

const config = `bios: ovmf
boot: order=scsi2
efidisk0: a:vm-101-disk-0,efitype=4m
scsi0: a:vm-101-disk-1,backup=0
scsi1: /dev/disk/by-id/passed-through
scsi2: a:vm-101-disk-2,size=1T
tpmstate0: a:vm-101-disk-3,version=v2.0
#qmdump#map:scsi2:drive-scsi2:a:raw:
`;

for (const [suffix, program] of Object.entries({
  vma: 'cat',
  'vma.zst': 'zstd',
  'vma.gz': 'gzip',
  'vma.lzo': 'lzop',
})) {
  const skip = spawnSync(program, ['--version']).status !== 0 && `${program} is not installed`;
  test(`a .${suffix} file is described and read`, { skip }, async (t) => {
    const disks = Object.fromEntries(
      ['efidisk0', 'scsi1', 'scsi2', 'tpmstate0-backup'].map((key, at) => [
        `drive-${key}`,
        sparseDisk(256 + at, randomFrom(at)),
      ]),
    );
    const parts = vmaParts(
      { 'qemu-server.conf': config, 'qemu-server.fw': '[RULES]' },
      { ...disks, vmstate: Buffer.alloc(512, 1) },
    );
    const scratch = new Scratch(t);
    const bytes = execFileSync(program, [
      ...(program === 'cat' ? [] : ['-c']),
      scratch.write('plain', Buffer.concat(parts)),
    ]);
    const { machine, content } = await describe(scratch, `vzdump-qemu-101.${suffix}`, bytes);
    assert.deepEqual(
      [machine.description, machine.boot_disk, machine.disks.map((disk) => disk.size_bytes)],
      ['', 1, [257 * 512, 258 * 512]],
    );
    assert.match(
      machine.left_out.join(),
      /since the backup of 2026-05-17 02:30 UTC,the disk scsi0.*backup=0.*vmstate.*firewall/,
    );
    await assertRestores(content.archive!(), disks);
    scratch.write(`vzdump-qemu-101.${suffix}`, bytes.subarray(0, -2));
    await assert.rejects(Array.fromAsync(content.archive!()), refusal(/truncated|failed/));
  });
}

test('containers, other files and backups that lack a disk are refused', async (t) => {
  const scratch = new Scratch(t);
  await assert.rejects(describe(scratch, 'vzdump-lxc-7.tar.zst', Buffer.alloc(9)), refusal(/LXC container/));
  await assert.rejects(describe(scratch, 'web.conf', Buffer.from(config)), refusal(/VMID.conf/));
  await assert.rejects(
    describe(scratch, 'a.vma', vmaParts({ 'qemu-server.conf': config }, {})[0]!),
    refusal(/^scsi1: the backup does not contain/),
  );
});
