/**
 * `ovfconverter import`: converts an OVF package into an export directory with raw images, from which
 * `skein backup import` can create an instance.
 */

import { mkdir, rename, stat, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { hasDisks, isTemplateName } from '../../src/config/disk-templates.ts';
import { writeRawFile } from '../../src/drivers/image/raw-file.ts';
import { config_file, type ExportDisk, writeExportConfig } from '../../src/ganeti/export-config.ts';
import { bytes_per_mib } from '../../src/text/quantities.ts';
import { parseIndexed } from '../options/key-values.ts';
import { parseSize } from '../options/sizes.ts';
import { usageError } from '../runtime/exit-status.ts';
import { type ConfigOptions, configOfPackage } from './converter-config.ts';
import { type OvfDisk, type OvfMachine, readDescriptor } from './descriptor.ts';
import { descriptorText, diskFiles, isArchive, unpackArchive, verifyManifest } from './package-files.ts';
import { withScratch } from './scratch.ts';
import { refuseExisting } from './write-package.ts';

export interface ConverterImport extends ConfigOptions {
  readonly disk?: readonly string[];
  readonly vm?: string;
  readonly deploymentOption?: string;
}

function chooseMachine(machines: readonly OvfMachine[], vm: string | undefined): OvfMachine {
  const chosen = machines.filter(({ name }) => vm === undefined || name === vm);
  if (chosen.length === 1) return chosen[0]!;
  throw usageError(
    vm === undefined
      ? 'the package has several virtual machines'
      : `the package has ${chosen.length} virtual machines named "${vm}"`,
    `--vm NAME, which is one of: ${machines.map(({ name }) => name).join(', ')}`,
  );
}

/** Returns the disks to convert. As in Ganeti, `--disk` replaces the package's disks with empty ones. */
function disksOf(
  machine: OvfMachine,
  template: string | null,
  given: readonly string[] | undefined,
): readonly OvfDisk[] {
  if (isTemplateName(template) && !hasDisks(template)) return [];
  if (given === undefined) return machine.disks;
  return parseIndexed(given, '--disk').map(({ size }, at) => {
    if (typeof size !== 'string') throw usageError(`--disk: disk ${at} has no size`, `--disk ${at}:size=10g`);
    return { size_bytes: parseSize(size, '--disk') * bytes_per_mib, file: null, bus: null };
  });
}

/**
 * Converts the package and resolves with the path of the new directory in `output_dir`. The directory appears
 * only when it is complete.
 */
export async function convertPackage(
  path: string,
  output_dir: string,
  options: ConverterImport,
  tell: (text: string) => void,
): Promise<string> {
  const text = await descriptorText(path);
  const machine = chooseMachine(readDescriptor(text, options.deploymentOption), options.vm);
  const config = configOfPackage(text, machine, options, Date.now() / 1000);
  const wanted = disksOf(machine, config.disk_template, options.disk);
  const target = join(output_dir, config.name);
  refuseExisting(target);
  await withScratch(output_dir, async (scratch, signal) => {
    const [unpacked, fresh] = [join(scratch, 'package'), join(scratch, 'export')];
    await mkdir(fresh, { mode: 0o700 });
    const descriptor = (await isArchive(path)) ? await unpackArchive(path, unpacked) : path;
    if (!(await verifyManifest(descriptor)))
      tell('the package has no manifest, so its files were not verified');
    const disks: ExportDisk[] = [];
    for (const [at, file] of (await diskFiles(dirname(descriptor), wanted, scratch)).entries()) {
      tell(`converting disk ${at} to a raw image`);
      const dump = `disk${at}.raw`;
      const image = join(fresh, dump);
      await writeFile(image, '', { mode: 0o600 });
      if (file !== null) await writeRawFile(file, image, scratch, signal);
      const size_mib = Math.max(
        1,
        Math.ceil(Math.max((await stat(image)).size, wanted[at]!.size_bytes ?? 0) / bytes_per_mib),
      );
      await truncate(image, size_mib * bytes_per_mib);
      disks.push({ dump, size_mib, name: null });
    }
    await writeFile(join(fresh, config_file), writeExportConfig({ ...config, disks }), { flush: true });
    signal.throwIfAborted();
    await rename(fresh, target);
  });
  return target;
}
