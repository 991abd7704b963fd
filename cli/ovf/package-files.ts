/**
 * Reads the files of an OVF package, which is either a descriptor with files next to it or an OVA archive of
 * them.
 */

import { createHash } from 'node:crypto';
import {
  createReadStream,
  createWriteStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { entries, type ReadEntry } from 'tar';
import { checksumInLine } from '../../src/text/checksum.ts';
import { decodeStream, filledLines } from '../../src/text/decode.ts';
import { fileFormatOf } from '../../src/text/file-format.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { insidePackage, type OvfDisk, type OvfFile } from './descriptor.ts';
import { OvfError } from './xml.ts';

const max_members = 10_000;
const chunk_digits = 9;
const isDescriptor = (path: string): boolean => /\.ovf$/i.test(path) && !basename(path).startsWith('._');

/** Whether the file is an OVA. Its content decides, not its name. */
export async function isArchive(path: string): Promise<boolean> {
  await using file = await open(path);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(512), 0, 512, 0);
  const format = fileFormatOf(buffer.subarray(0, bytesRead));
  if (format === null || format.name.includes('XML')) return false;
  if (format.name === 'a tar archive' || format.decompressor === 'gzip') return true;
  throw new OvfError(`it is ${format.name}, not an OVF descriptor or an OVA`);
}

/** The regular files of an OVA. Links and devices are refused. */
async function* membersOf(
  path: string,
): AsyncGenerator<{ readonly name: string; readonly entry: ReadEntry }> {
  let count = 0;
  for await (const entry of entries(contentOf([path]), { strict: true })) {
    if (++count > max_members) throw new OvfError(`it contains more than ${max_members} files`);
    if (entry.type === 'Directory') continue;
    if (!['File', 'OldFile', 'ContiguousFile'].includes(entry.type))
      throw new OvfError(`it contains ${JSON.stringify(entry.path)}, which is not a regular file`);
    yield { name: insidePackage(entry.path), entry };
  }
}

function archiveError(error: unknown): never {
  const { code = '', message } = error as NodeJS.ErrnoException;
  throw /^(TAR|Z)_/.test(code) ? new OvfError(`it is not a complete tar archive: ${message}`) : error;
}

const noDescriptor = (): OvfError => new OvfError('it contains no .ovf file');

/** Returns the text of the descriptor. An OVA is read only as far as the descriptor. */
export async function descriptorText(path: string): Promise<string> {
  if (!(await isArchive(path))) return readTextFileSync(path, input_limits.ovf_descriptor);
  try {
    for await (const { name, entry } of membersOf(path))
      if (isDescriptor(name)) return await decodeStream(entry.body, input_limits.ovf_descriptor);
  } catch (error) {
    archiveError(error);
  }
  throw noDescriptor();
}

/** Unpacks an OVA into `dir`, and resolves with the path of the descriptor. */
export async function unpackArchive(path: string, dir: string): Promise<string> {
  let descriptor: string | undefined;
  try {
    for await (const { name, entry } of membersOf(path)) {
      const target = join(dir, name);
      mkdirSync(dirname(target), { recursive: true });
      await pipeline(entry.body, createWriteStream(target, { flags: 'wx' }));
      if (isDescriptor(name)) descriptor ??= target;
    }
  } catch (error) {
    archiveError(error);
  }
  if (descriptor === undefined) throw noDescriptor();
  return descriptor;
}

/**
 * Returns the path of a file in the package. It throws if the path leads out of the package, even through a
 * symbolic link.
 */
function packageFile(dir: string, name: string): string {
  const path = join(dir, insidePackage(name));
  if (!existsSync(path)) throw new OvfError(`its file ${JSON.stringify(name)} is missing`);
  if (!realpathSync(path).startsWith(join(realpathSync(dir), '/')) || !statSync(path).isFile())
    throw new OvfError(`its file ${JSON.stringify(name)} is not a regular file inside the package`);
  return path;
}

/**
 * Returns the paths of a file's chunks, in order. A file that is marked as chunked may still be in one piece
 * if it is smaller than a chunk.
 */
export function partsOf(dir: string, { href, chunked }: OvfFile): readonly string[] {
  const chunk = (index: number): string => `${href}.${String(index).padStart(chunk_digits, '0')}`;
  if (!chunked || !existsSync(join(dir, chunk(0)))) return [packageFile(dir, href)];
  const numbered = readdirSync(dirname(join(dir, href))).filter(
    (name) =>
      name.slice(0, -chunk_digits) === `${basename(href)}.` && /^\d+$/.test(name.slice(-chunk_digits)),
  );
  return numbered.map((_name, index) => packageFile(dir, chunk(index)));
}

export async function* contentOf(parts: readonly string[]): AsyncGenerator<Buffer> {
  for (const part of parts) yield* createReadStream(part, { highWaterMark: 1 << 20 });
}

/**
 * Returns the path of each disk's image file, or null for an empty disk. The chunks of a split image are
 * joined into one file in `scratch`.
 */
export async function diskFiles(
  dir: string,
  disks: readonly OvfDisk[],
  scratch: string,
): Promise<readonly (string | null)[]> {
  const files: (string | null)[] = [];
  for (const { file } of disks) {
    const parts = file === null ? [] : partsOf(dir, file);
    const path = parts.length > 1 ? join(mkdtempSync(join(scratch, 'joined-')), 'disk') : (parts[0] ?? null);
    if (parts.length > 1) await pipeline(contentOf(parts), createWriteStream(path!));
    files.push(path);
  }
  return files;
}

/**
 * Verifies the checksums in the package's manifest, and resolves with whether there is a manifest.
 * @throws OvfError if a checksum is wrong
 */
export async function verifyManifest(descriptor: string): Promise<boolean> {
  const dir = dirname(descriptor);
  const stem = basename(descriptor).replace(/\.ovf$/i, '');
  const manifest = readdirSync(dir).find((name) => name.toLowerCase() === `${stem}.mf`.toLowerCase());
  if (manifest === undefined) return false;
  for (const { number, line } of filledLines(
    readTextFileSync(packageFile(dir, manifest), input_limits.small_file),
  )) {
    if (line.trimStart().startsWith('#')) continue;
    const listed = checksumInLine(line);
    if (listed?.file === undefined)
      throw new OvfError(`line ${number} of its manifest is not a checksum with a file name`);
    const { algorithm, file: href, hex } = listed;
    const hash = createHash(algorithm);
    for await (const bytes of contentOf(partsOf(dir, { href, chunked: true }))) hash.update(bytes);
    if (hash.digest('hex') !== hex)
      throw new OvfError(
        `its file ${JSON.stringify(href)} does not have the checksum that the manifest lists`,
      );
  }
  return true;
}
