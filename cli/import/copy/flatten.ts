/**
 * Merges the local copies of a disk's layers into one image. QEMU runs without privileges or a network, and
 * is given every format and backing file, so it follows no name in an image.
 */

import { chmodSync, truncateSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { parser_env, parser_input, unprivileged } from '../../../src/drivers/image/unprivileged.ts';
import { movedGib } from '../../../src/drivers/process/progress.ts';
import { type CommandResult, outputTail, runCommand } from '../../../src/drivers/process/run-command.ts';
import { fileFormatOf } from '../../../src/text/file-format.ts';
import { qcow2_header_bytes, readQcow2Header } from '../image-chain.ts';
import { ImportError, type Layer, type SourceFile } from '../types.ts';
import { checkLastGrain } from '../vmware/last-grain.ts';
import { checkExtent, descriptorSize, vmdkDescriptor } from '../vmware/local-vmdk.ts';
import { allocatedBytes, needSpace, spareBytes } from './staging.ts';

/** The time for each GiB. */
const timeout_ms = 1_800_000;
/**
 * `qemu-img check` also has statuses for leaked space and for a format without checks, which are harmless.
 */
const sound_statuses = [0, 3, 63];

export const filesOf = (layer: Layer): readonly SourceFile[] =>
  layer.format === 'vmdk' ? layer.extents.map(({ file }) => file) : [layer.file];

/** The name of the local copy of one of {@link filesOf}. */
export const copyName = (depth: number, part: number): string => `layer-${depth}-${part}`;

async function qemuImg(dir: string, args: readonly string[], signal?: AbortSignal): Promise<CommandResult> {
  const argv = await unprivileged(['qemu-img', ...args], dir, spareBytes(dir));
  return runCommand(argv, { timeout_ms, progress: movedGib, env: parser_env, allow_failure: true, signal });
}

/** Finds a missing program before a guest is shut down for its import. */
export async function needQemuImg(dir: string): Promise<void> {
  const { code, stderr } = await qemuImg(dir, ['--version']);
  if (code !== 0)
    throw new ImportError(`qemu-img cannot run without privileges here: ${outputTail(stderr, 2)}`);
}

async function readPart(path: string, length: number, position = 0): Promise<Buffer> {
  await using file = await open(path);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position);
  return buffer.subarray(0, bytesRead);
}

function createReadable(path: string, text: string, mode: number): void {
  writeFileSync(path, text);
  chmodSync(path, mode);
}

/** Returns QEMU's options for a layer. The headers are checked again, because only the copy cannot change. */
async function nodeOf(dir: string, layer: Layer, depth: number): Promise<object> {
  const names = filesOf(layer).map((_, part) => copyName(depth, part));
  const headOf = (part: number): Promise<Buffer> => readPart(join(dir, names[part]!), qcow2_header_bytes);
  let name = names[0]!;
  if (layer.format === 'qcow2') readQcow2Header(await headOf(0), layer.file.path);
  if (layer.format === 'vmdk') {
    for (const [part, extent] of layer.extents.entries()) {
      checkExtent(extent, await headOf(part));
      await checkLastGrain(extent, join(dir, names[part]!));
    }
    const text = vmdkDescriptor(layer.extents, names);
    name = `descriptor-${depth}`;
    createReadable(join(dir, name), text, 0o644);
    truncateSync(join(dir, name), descriptorSize(layer.extents, text));
  }
  const file = { driver: 'file', filename: `${parser_input}/${name}` };
  return { driver: layer.format, file, ...(layer.format !== 'raw' && { backing: null }) };
}

/**
 * Whether the only layer can be handed on as it is. The agent recognizes formats by their content, so a raw
 * disk must not look like anything else. Release 0.3.0 reads all holes, so it must be mostly full.
 */
async function isReady(path: string, layer: Layer): Promise<boolean> {
  if (layer.format === 'vmdk') return false;
  const head = await readPart(path, qcow2_header_bytes);
  if (layer.format === 'qcow2') return readQcow2Header(head, layer.file.path).backing === null;
  const { size_bytes } = layer.file;
  const tail = await readPart(path, 512, Math.max(0, size_bytes - 512));
  const is_plain = fileFormatOf(head) === null && fileFormatOf(tail) === null && !head.includes('CD001');
  return is_plain && allocatedBytes(path) >= size_bytes / 2;
}

/**
 * Returns the name of a file in `dir` with the disk's current state.
 * @param format With `any`, the file is an image that the agent reads correctly.
 */
export async function flatten(
  dir: string,
  layers: readonly Layer[],
  format: 'raw' | 'any',
  signal: AbortSignal,
): Promise<string> {
  const nodes: object[] = [];
  for (const [depth, layer] of layers.entries()) {
    nodes.push(await nodeOf(dir, layer, depth));
    if (layer.format === 'raw') continue;
    // QEMU would read the missing end of a truncated image as zeros.
    const { code, stderr } = await qemuImg(dir, ['check', `json:${JSON.stringify(nodes[depth])}`], signal);
    if (!sound_statuses.includes(code))
      throw new ImportError(
        `${filesOf(layer)[0]!.path} is damaged: ${stderr.split('\n', 1)[0]}`,
        'repair the image on the source, as with qemu-img check -r all',
      );
  }
  const top = copyName(0, 0);
  if (format === 'any' && layers.length === 1 && (await isReady(join(dir, top), layers[0]!))) return top;
  const image = nodes.reduceRight((backing, node) => ({ ...node, backing }));
  createReadable(join(dir, 'merged'), '', 0o666);
  const how = ['convert', '-t', 'writeback', '-O', format === 'raw' ? 'raw' : 'qcow2'];
  const files = [`json:${JSON.stringify(image)}`, `${parser_input}/merged`];
  const { code, stderr } = await qemuImg(dir, [...how, ...files], signal);
  if (code === 0) return 'merged';
  needSpace(dir, 64 << 20);
  throw new ImportError(`${filesOf(layers[0]!)[0]!.path} cannot be converted: ${outputTail(stderr, 2)}`);
}
