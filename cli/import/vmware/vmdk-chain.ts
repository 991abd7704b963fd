/**
 * Follows the extents and parents of a VMDK image. Only descriptors are read, because VMFS locks the data
 * files of a running guest.
 */

import { posix } from 'node:path';
import { bytes_per_mib } from '../../../src/text/quantities.ts';
import { max_layers, ownFile } from '../image-chain.ts';
import {
  type DiskContent,
  ImportError,
  type SourceFile,
  type SourceHost,
  type VmdkExtent,
} from '../types.ts';
import { locate } from './paths.ts';
import { isFlat, parseVmdk, sector_bytes, type VmdkText, vmdk_head_bytes } from './vmdk-text.ts';

type IsOwn = (file: SourceFile) => boolean;

export interface VmdkImage {
  readonly file: SourceFile;
  readonly text: VmdkText;
  readonly extents: readonly VmdkExtent[];
}

export async function regularFile(host: SourceHost, path: string, isOwn: IsOwn): Promise<SourceFile> {
  const file = await ownFile(host, path, isOwn);
  if (file.stamp === null) throw new ImportError(`${path} is a device: expected a regular file`);
  return file;
}

/** QEMU reads zeros beyond the end of a short file, and an outdated descriptor would cut a grown disk. */
function checkFlatSize({ type, sectors, offset_sectors, file }: VmdkExtent): void {
  const expected = (offset_sectors + sectors) * sector_bytes;
  if (file.size_bytes < expected || (type === 'VMFS' && file.size_bytes >= expected + bytes_per_mib))
    throw new ImportError(`${file.path} has ${file.size_bytes} bytes, but its descriptor says ${expected}`);
}

async function readImage(host: SourceHost, path: string, isOwn: IsOwn): Promise<VmdkImage> {
  const file = await regularFile(host, path, isOwn);
  const text = parseVmdk(await host.head(file, vmdk_head_bytes), path);
  const extents: VmdkExtent[] = [];
  for (const { name, ...extent } of text.extents) {
    // A monolithic image keeps its old name inside when it is renamed.
    const data = text.is_embedded ? file : await regularFile(host, await locate(host, path, name, []), isOwn);
    extents.push({ ...extent, file: data });
  }
  for (const extent of extents.filter(isFlat)) checkFlatSize(extent);
  return { file, text, extents };
}

/**
 * Returns an image and its ancestors, the newest first.
 * @param roots More directories in which to look for a parent that has the path of another machine.
 */
export async function vmdkImages(
  host: SourceHost,
  top: string,
  isOwn: IsOwn,
  roots: readonly string[] = [],
): Promise<readonly VmdkImage[]> {
  let [path, child] = [top, await readImage(host, top, isOwn)];
  const images = [child];
  while (child.text.parent !== null) {
    const directory = posix.dirname(path);
    // It is safe to look nearby for a parent, because its CID is compared.
    path = await locate(host, path, child.text.parent.name, [directory, posix.dirname(directory), ...roots]);
    const parent = await readImage(host, path, isOwn);
    if (images.length === max_layers || images.some(({ file }) => file.path === parent.file.path))
      throw new ImportError(`${top} has a loop, or more than ${max_layers} layers, of parents`);
    if (parent.text.cid !== child.text.parent.cid)
      throw new ImportError(
        `the CID of ${path} is not the parentCID of ${child.file.path}, so it changed after the snapshot`,
        'check the chain on the source, with vmkfstools -e',
      );
    images.push(parent);
    child = parent;
  }
  return images;
}

export function contentOf(images: readonly VmdkImage[]): DiskContent {
  const layers = images.map(({ extents }) => ({ format: 'vmdk' as const, extents }));
  return { kind: 'chain', size_bytes: images[0]!.text.size_bytes, layers };
}

/** Returns all layers of a VMDK disk. @throws ImportError if it is damaged or refers to a foreign file */
export async function vmdkChain(host: SourceHost, path: string, isOwn: IsOwn): Promise<DiskContent> {
  return contentOf(await vmdkImages(host, path, isOwn));
}
