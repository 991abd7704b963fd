/**
 * Converts an export directory, which holds an instance's settings and disk dumps, into an OVF package. The
 * package consists of a descriptor, a SHA-256 manifest and the disks, either as separate files or as an OVA
 * archive.
 */

import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream, existsSync } from 'node:fs';
import { chmod, lstat, open, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { createGzip } from 'node:zlib';
import { create } from 'tar';
import { type ExportConfig, type ExportDisk, isScriptDump } from '../../src/ganeti/export-config.ts';
import { contentOf } from './package-files.ts';
import { withScratch } from './scratch.ts';
import { type DiskFile, type Exported, writeDescriptor } from './write-descriptor.ts';
import { OvfError } from './xml.ts';

export interface PackageOptions {
  readonly format: DiskFile['format'];
  readonly gzip: boolean;
  readonly external: boolean;
  readonly output_dir: string;
  /** The file name of the OVA in `output_dir`, or null to write separate files. */
  readonly ova: string | null;
  tell(text: string): void;
}

const convert_timeout_ms = 86_400_000;

/**
 * Returns the size of a disk's dump, and throws unless it is a raw image. The output of an export script is
 * accepted if it has exactly the disk's size, because the script has then copied the whole disk.
 */
async function rawSize(dir: string, { os }: ExportConfig, disk: ExportDisk): Promise<number> {
  const found = await lstat(join(dir, disk.dump));
  const disk_bytes = disk.size_mib * 2 ** 20;
  if (!found.isFile()) throw new OvfError(`its dump ${disk.dump} is not a regular file`);
  if (isScriptDump(os, disk) && found.size !== disk_bytes)
    throw new OvfError(
      `its dump ${disk.dump} is not a disk image, but the output of the export script of ${os}; export the instance again with --dumps raw`,
    );
  if (found.size < disk_bytes)
    throw new OvfError(`its dump ${disk.dump} has only ${found.size} of ${disk_bytes} bytes`);
  return found.size;
}

async function convert(
  from: string,
  to: string,
  format: DiskFile['format'],
  signal: AbortSignal,
): Promise<void> {
  const layout = format === 'vmdk' ? ['-o', 'subformat=streamOptimized,adapter_type=lsilogic'] : [];
  const args = ['convert', '-f', 'raw', '-O', format, ...layout, from, to];
  await promisify(execFile)('qemu-img', args, { signal, timeout: convert_timeout_ms }).catch(
    (error: Error & { stderr?: string }) => {
      throw new OvfError(`qemu-img failed: ${error.stderr?.trim() || error.message}`);
    },
  );
}

async function manifestOf(dir: string, names: readonly string[], signal: AbortSignal): Promise<string> {
  const lines: string[] = [];
  for (const name of names) {
    const hash = createHash('sha256');
    await pipeline(contentOf([join(dir, name)]), hash, { signal });
    lines.push(`SHA256(${name})= ${hash.digest('hex')}\n`);
  }
  return lines.join('');
}

export function refuseExisting(path: string): void {
  if (existsSync(path)) throw new OvfError(`${path} exists already`);
}

/** Moves a finished file to its final path. It holds a guest's data, so only its owner may read it. */
async function publish(from: string, to: string): Promise<void> {
  await chmod(from, 0o600);
  await using file = await open(from);
  await file.sync();
  refuseExisting(to);
  await rename(from, to);
}

/** Resolves with the path of the OVA or the descriptor, which appears only when the package is complete. */
export async function writePackage(dir: string, config: Exported, options: PackageOptions): Promise<string> {
  const { format, gzip, external, output_dir, ova, tell } = options;
  const { name } = config;
  if (config.filtered)
    options.tell(`WARNING: ${name}: an OVF package cannot hold its security groups and source checks`);
  if (!/^\w[\w.-]*$/.test(name)) throw new OvfError(`${JSON.stringify(name)} is not an instance name`);
  const [descriptor, manifest] = [`${name}.ovf`, `${name}.mf`];
  const sizes = await Promise.all(config.disks.map((disk) => rawSize(dir, config, disk)));
  const hrefs = sizes.map((_size, at) => `${name}-disk${at}.${format}${gzip ? '.gz' : ''}`);
  const results = ova === null ? [...hrefs, manifest, descriptor] : [ova];
  for (const result of results) refuseExisting(join(output_dir, result));
  // Generate a descriptor first, so that a missing setting is found before gigabytes are converted.
  writeDescriptor(config, [], external);
  await withScratch(output_dir, async (scratch, signal) => {
    const files: DiskFile[] = [];
    for (const [at, href] of hrefs.entries()) {
      tell(`converting disk ${at} to ${format}`);
      const path = join(scratch, href);
      const image = gzip ? path.slice(0, -'.gz'.length) : path;
      await convert(join(dir, config.disks[at]!.dump), image, format, signal);
      if (gzip) await pipeline(createReadStream(image), createGzip(), createWriteStream(path), { signal });
      if (gzip) await rm(image);
      files.push({ href, format, gzip, disk_bytes: sizes[at]!, file_bytes: (await lstat(path)).size });
    }
    await writeFile(join(scratch, descriptor), writeDescriptor(config, files, external));
    await writeFile(join(scratch, manifest), await manifestOf(scratch, [descriptor, ...hrefs], signal));
    if (ova === null) {
      for (const result of results) await publish(join(scratch, result), join(output_dir, result));
      return;
    }
    // The OVF standard requires the files in this order.
    const archive = create({ cwd: scratch, portable: true, strict: true }, [descriptor, manifest, ...hrefs]);
    await pipeline(archive, createWriteStream(join(scratch, '.ova')), { signal });
    await publish(join(scratch, '.ova'), join(output_dir, ova));
  });
  return join(output_dir, results.at(-1)!);
}
