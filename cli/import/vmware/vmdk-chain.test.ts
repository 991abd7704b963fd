import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, symlinkSync, truncateSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { randomFrom } from '../../../src/placement/model/random.ts';
import { untidyForms } from '../../../src/text/testing/variants.ts';
import { isWithin } from '../image-chain.ts';
import { localHost } from '../source-host.ts';
import { ImportError } from '../types.ts';
import { checkExtent, descriptorSize, vmdkDescriptor } from './local-vmdk.ts';
import {
  descriptor,
  directoryWith,
  sectors,
  seSparse,
  streamWithFooter,
  vmfsSparse,
  writeFiles,
} from './testing/files.ts';
import { vmdkChain } from './vmdk-chain.ts';
import { parseVmdk } from './vmdk-text.ts';

const base = (): Buffer => Buffer.alloc(sectors * 512, 'the base.');
const flat = { 'base.vmdk': descriptor('VMFS "base flat.vmdk"'), 'base flat.vmdk': base() };

/** Reads top.vmdk with qemu-img, through descriptors of our own. */
async function read(root: string): Promise<Buffer> {
  const content = await vmdkChain(localHost(), `${root}/top.vmdk`, ({ path }) => isWithin(path, [root]));
  assert(content.kind === 'chain');
  const image = content.layers.reduceRight<object | null>((backing, layer, index) => {
    assert(layer.format === 'vmdk');
    for (const extent of layer.extents) checkExtent(extent, readFileSync(extent.file.path));
    const text = vmdkDescriptor(
      layer.extents,
      layer.extents.map(({ file }) => file.path),
    );
    const filename = `${root}/layer${index}`;
    writeFileSync(filename, text);
    truncateSync(filename, descriptorSize(layer.extents, text));
    return { driver: 'vmdk', file: { driver: 'file', filename }, backing };
  }, null);
  execFileSync('qemu-img', ['convert', `json:${JSON.stringify(image)}`, `${root}/out`]);
  const data = readFileSync(`${root}/out`);
  assert.equal(data.length, content.size_bytes);
  return data;
}

test('QEMU reads a delta on each format of Workstation', async (t) => {
  for (const format of [
    'monolithicSparse',
    'monolithicFlat',
    'twoGbMaxExtentSparse',
    'twoGbMaxExtentFlat',
    'streamOptimized',
  ]) {
    const cwd = directoryWith(t, { raw: base() });
    const script = `qemu-img convert -f raw -O vmdk -o subformat=${format} raw base.vmdk
      qemu-img create -f vmdk -F vmdk -b base.vmdk top.vmdk; qemu-io -c 'write -P 7 512 512' top.vmdk`;
    execFileSync('sh', ['-ec', script], { cwd });
    assert((await read(cwd)).equals(base().fill(7, 512, 1_024)), format);
  }
});

test("QEMU reads ESXi's deltas, whose parents have the paths of other machines", async (t) => {
  const root = directoryWith(t, {
    ...flat,
    'middle.vmdk': descriptor('VMFSSPARSE "delta"', 'b', ['C:\\My VMs\\base.vmdk', '0000000A']),
    delta: vmfsSparse(1, 7),
    'top.vmdk': descriptor('SESPARSE "sesparse"', 'c', ['/vmfs/volumes/1-2/web/middle.vmdk', 'b']),
    sesparse: seSparse(1, 8),
  });
  assert((await read(root)).equals(base().fill(7, 512, 1_024).fill(8, 4_096, 8_192).fill(0, 8_192, 12_288)));
});

test('QEMU reads a renamed stream-optimized image with a footer', async (t) => {
  const root = directoryWith(t, { 'top.vmdk': streamWithFooter(9) });
  assert((await read(root)).equals(Buffer.alloc(sectors * 512).fill(9, 0, 65_536)));
});

test('split layers keep their order and offsets, and a flat extent is never interpreted', async (t) => {
  const first = Buffer.concat([streamWithFooter(1)], sectors * 512);
  const root = directoryWith(t, {
    'base.vmdk': descriptor(`FLAT "a" 0\nRDONLY ${sectors} FLAT "b" 1`),
    'top.vmdk': descriptor(`VMFSSPARSE "c"\nRW ${sectors} VMFSSPARSE "d"`, 'b', ['base.vmdk', 'a']),
    a: first,
    b: Buffer.concat([Buffer.alloc(512), base()]),
    c: vmfsSparse(1, 3),
    d: vmfsSparse(0, 4),
  });
  assert((await read(root)).equals(Buffer.concat([first.fill(3, 512, 1_024), base().fill(4, 0, 512)])));
});

test('damaged chains and foreign files are refused', async (t) => {
  const outside = directoryWith(t, flat);
  const root = directoryWith(t, {
    ...flat,
    delta: vmfsSparse(0, 1),
    cut: vmfsSparse(0, 1).subarray(0, -512),
    grown: Buffer.concat([base(), base()]),
    pointer: streamWithFooter(1).fill(0, 12, 20),
  });
  symlinkSync(`${outside}/base flat.vmdk`, `${root}/link`);
  const child = (name: string, cid: string): string => descriptor('VMFSSPARSE "delta"', 'b', [name, cid]);
  for (const [top, cause] of [
    [child('base.vmdk', 'f'), /changed after the snapshot/],
    [child('top.vmdk', 'b'), /loop/],
    [child('', 'a'), /does not name its parent/],
    [child(`${outside}/base.vmdk`, 'a'), /outside/],
    [descriptor('VMFS "link"'), /outside/],
    [descriptor('VMFS "/dev/null"'), /neither a regular file/],
    [descriptor('VMFS "delta"'), /descriptor says 1048576/],
    [descriptor('VMFS "grown"'), /descriptor says 1048576/],
    [descriptor('VMFSSPARSE "cut"'), /truncated/],
    [descriptor('SPARSE "pointer"'), /capacity of 0/],
    [descriptor('SPARSE "grown"'), /not a VMDK extent/],
    [descriptor('ZERO'), /unsupported extent/],
    [descriptor('VMFS "vsan://52"'), /vSAN/],
    [descriptor('VMFSRDM "a"').replace('"vmfs"', '"vmfsRawDeviceMap"'), /raw device mapping/],
    [`${flat['base.vmdk']}encryption.keySafe = "x"`, /is encrypted/],
    [base(), /no VMDK descriptor/],
  ] as const) {
    writeFiles(root, { 'top.vmdk': top });
    await assert.rejects(read(root), cause);
  }
});

test('a descriptor is read in all saved forms, and a mutated one is read or refused', () => {
  const text = descriptor('SESPARSE "ä"', 'b', ['base.vmdk', 'a']);
  for (const bytes of [...Object.values(untidyForms(text)), Buffer.from(`${text}\0\0\0`)])
    assert.deepEqual(parseVmdk(bytes, 'a'), parseVmdk(Buffer.from(text), 'a'));
  const random = randomFrom(74);
  for (let round = 0; round < 2_000; round += 1) {
    const bytes = round % 2 ? Buffer.from(text) : streamWithFooter(1);
    bytes[Math.floor(random() * text.length)] = random() * 256;
    try {
      assert(parseVmdk(bytes, 'a').size_bytes > 0);
    } catch (error) {
      assert(error instanceof ImportError, `round ${round}: ${error}`);
    }
  }
});
