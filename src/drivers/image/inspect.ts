/**
 * Finds the format and size of an image file, and refuses one that refers to other files. Such an image could
 * copy any file of the host into a guest. QEMU is always told the format, so a raw image is never taken for
 * something else.
 */

import * as z from 'zod';
import type { Image } from '../../config/model.ts';
import { fileFormatOf } from '../../text/file-format.ts';
import { outputTail, runCommand } from '../process/run-command.ts';
import { filesFor } from '../storage/storage-files.ts';
import { parser_env, parser_input, unprivileged } from './unprivileged.ts';

export type ImageShape = Pick<Image, 'format' | 'disk_bytes'>;

const sector_bytes = 512;
const iso_signature_at = 0x8001;
const info_timeout_ms = 60_000;
const qcow2_external_data = 1n << 2n;
const vhd_differencing = 4;

const info = z.object({ 'virtual-size': z.int().min(1), 'backing-filename': z.string().optional() });

/** The name of a format for QEMU. */
export function qemuFormat(format: Image['format']): string {
  return format === 'iso' ? 'raw' : format === 'vhd' ? 'vpc' : format;
}

/**
 * Checks the header for references to other files. `qemu-img info` cannot be trusted with this, because it
 * opens the data files and extents that a header names, and ignores the parent of a VHD.
 */
function namesOtherFiles(format: Image['format'], head: Buffer, tail: Buffer): boolean {
  switch (format) {
    case 'qcow2':
      return head.readUInt32BE(4) >= 3 && (head.readBigUInt64BE(72) & qcow2_external_data) !== 0n;
    case 'vmdk':
      // A VMDK without the sparse header, or with a capacity of 0, is only a descriptor that names other
      // files.
      return head.toString('latin1', 0, 4) !== 'KDMV' || head.readBigUInt64LE(12) === 0n;
    case 'vhd':
      return [head, tail].some(
        (footer) => isVhdFooter(footer) && footer.readUInt32BE(60) === vhd_differencing,
      );
    default:
      return false;
  }
}

const isVhdFooter = (sector: Buffer): boolean => sector.toString('latin1', 0, 8) === 'conectix';

const notWhole = (): Error =>
  new Error(
    'it refers to other files (a backing file, a data file or separate extents); if you trust it, make one file of it with qemu-img convert',
  );

/**
 * Returns the format of an image file and the size of the disk in it.
 * @param path The file. It must be readable for all users, because an unprivileged qemu-img examines it.
 */
export async function inspectImage(path: string, signal: AbortSignal): Promise<ImageShape> {
  const files = filesFor(path);
  const { size } = await files.stat(path);
  const [start, tail] = await files.withFile(path, 'r', async (file) => [
    await file.read(iso_signature_at + sector_bytes, 0),
    await file.read(sector_bytes, Math.max(0, size - sector_bytes)),
  ]);
  const head = Buffer.concat([start!], iso_signature_at + sector_bytes);
  const is_iso = head.toString('latin1', iso_signature_at, iso_signature_at + 5) === 'CD001';
  const format = fileFormatOf(head)?.disk_format ?? (isVhdFooter(tail!) ? 'vhd' : is_iso ? 'iso' : 'raw');
  if (qemuFormat(format) === 'raw') return { format, disk_bytes: size };
  if (namesOtherFiles(format, head, Buffer.concat([tail!], sector_bytes))) throw notWhole();
  const argv = ['qemu-img', 'info', '--output=json', '-f', qemuFormat(format), parser_input];
  const options = { timeout_ms: info_timeout_ms, env: parser_env, allow_failure: true, signal };
  const { code, stdout, stderr } = await runCommand(await unprivileged(argv, path), options);
  if (code !== 0) throw new Error(`it is not a valid ${format} image: ${parserSaid(stderr)}`);
  const found = info.parse(JSON.parse(stdout));
  if (found['backing-filename'] !== undefined) throw notWhole();
  return { format, disk_bytes: found['virtual-size'] };
}

/** The reason in the error output of a QEMU tool. */
export function parserSaid(stderr: string): string {
  return outputTail(stderr, 2).replaceAll(parser_input, 'the image').trim();
}
