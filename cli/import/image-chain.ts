/** Follows the backing files of a qcow2 image. Only headers are read, and no program opens the images. */

import { posix } from 'node:path';
import { fileFormatOf } from '../../src/text/file-format.ts';
import { type DiskContent, ImportError, type Layer, type SourceFile, type SourceHost } from './types.ts';

export const max_layers = 64;
export const max_disk_bytes = 64 * 2 ** 40;
/** The header, with its extensions and the name of the backing file, lies within the first cluster. */
export const qcow2_header_bytes = 2 << 20;

const backing_format_extension = 0xe2792aca;
const [corrupt_feature, data_file_feature] = [2n, 4n];

export interface Qcow2Header {
  readonly size_bytes: number;
  readonly backing: { readonly name: string; readonly format: string | null } | null;
}

function backingFormat(head: Buffer, from: number, to: number): string | null {
  for (let at = from; at + 8 <= to && head.readUInt32BE(at) !== 0;) {
    const length = head.readUInt32BE(at + 4);
    if (head.readUInt32BE(at) === backing_format_extension)
      return head.toString('latin1', at + 8, at + 8 + Math.min(length, 16));
    at += 8 + Math.ceil(length / 8) * 8;
  }
  return null;
}

/** @throws ImportError if the image is invalid, encrypted, or keeps its data in another file */
export function readQcow2Header(head: Buffer, path: string): Qcow2Header {
  const version = head.length >= 104 && head.toString('latin1', 0, 4) === 'QFI\xfb' && head.readUInt32BE(4);
  if (version !== 2 && version !== 3) throw new ImportError(`${path} is not a qcow2 image`);
  const features = version === 3 ? head.readBigUInt64BE(72) : 0n;
  if (head.readUInt32BE(32) !== 0) throw new ImportError(`the disk ${path} is encrypted`);
  if (features & data_file_feature) throw new ImportError(`${path} keeps its data in an external data file`);
  if (features & corrupt_feature)
    throw new ImportError(`${path} is marked as corrupt`, 'qemu-img check on the source');
  const size_bytes = Number(head.readBigUInt64BE(24));
  const [name_at, name_bytes] = [Number(head.readBigUInt64BE(8)), head.readUInt32BE(16)];
  if (name_at === 0 || name_bytes === 0) return { size_bytes, backing: null };
  if (name_bytes > 1_023 || name_at + name_bytes > head.length)
    throw new ImportError(`${path} has a damaged header`);
  const format = backingFormat(head, version === 3 ? head.readUInt32BE(100) : 72, name_at);
  return { size_bytes, backing: { name: head.toString('utf8', name_at, name_at + name_bytes), format } };
}

/** Whether a resolved path is one of these, or lies below one of them. */
export function isWithin(path: string, roots: readonly string[]): boolean {
  return roots.some((root) => path === root || path.startsWith(root.replace(/\/*$/, '/')));
}

/**
 * Finds a file that a descriptor names.
 * @param isOwn Decides by the resolved path whether the file belongs to the guest's storage.
 */
export async function ownFile(
  host: SourceHost,
  path: string,
  isOwn: (file: SourceFile) => boolean,
): Promise<SourceFile> {
  const file = await host.file(path);
  if (file === null) throw new ImportError(`its file ${path} does not exist, or cannot be read`);
  if (isOwn(file)) return file;
  throw new ImportError(
    `it refers to ${file.path}, which is outside the guest's own storage`,
    '--allow-path with that path or its directory, if the file does belong to this guest',
  );
}

/**
 * Returns all layers of a raw or qcow2 disk.
 * @param known The image, followed by any backing files that the configuration names. As in QEMU, those take
 * precedence over the names in the images.
 */
export async function imageChain(
  host: SourceHost,
  known: readonly { readonly path: string; readonly format: string }[],
  isOwn: (file: SourceFile, depth: number) => boolean,
): Promise<DiskContent> {
  const layers: Layer[] = [];
  let size_bytes: number | undefined;
  let next: { readonly path: string; readonly format: string | null } | undefined = known[0];
  while (next !== undefined) {
    if (layers.length === max_layers)
      throw new ImportError(
        `${known[0]!.path} has a loop, or more than ${max_layers} layers, of backing files`,
      );
    const path: string = next.path;
    const file = await ownFile(host, path, (found) => isOwn(found, layers.length));
    if (next.format === null && fileFormatOf(await host.head(file, 512))?.disk_format !== undefined)
      throw new ImportError(
        `the format of the backing file ${path} is not recorded`,
        'record it on the source, with qemu-img rebase -u -F FORMAT -b BACKING_FILE IMAGE',
      );
    const format: string = next.format ?? 'raw';
    if (format === 'luks') throw new ImportError(`the disk ${path} is encrypted`);
    if (format !== 'raw' && format !== 'qcow2')
      throw new ImportError(
        `${path} has the unsupported format ${JSON.stringify(format)}`,
        'convert it to qcow2',
      );
    layers.push({ format, file });
    const header: Qcow2Header | null =
      format === 'raw' ? null : readQcow2Header(await host.head(file, qcow2_header_bytes), path);
    size_bytes ??= (header ?? file).size_bytes;
    next = header === null ? undefined : (known[layers.length] ?? backingOf(path, header));
  }
  return { kind: 'chain', size_bytes: size_bytes ?? 0, layers };
}

function backingOf(
  path: string,
  { backing }: Qcow2Header,
): { path: string; format: string | null } | undefined {
  if (backing === null) return undefined;
  const { name, format } = backing;
  if (/^[^/]*:/.test(name))
    throw new ImportError(`${path} has the backing image ${JSON.stringify(name)}, which is not a file`);
  // The path is not normalized, because ".." must follow symbolic links as it does for QEMU.
  return { path: name.startsWith('/') ? name : `${posix.dirname(path)}/${name}`, format };
}
