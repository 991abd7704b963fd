/** `skein instance import`: creates the instances of an OVF package. */

import { mkdtempSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { Params } from '../../src/config/model.ts';
import { TextError } from '../../src/text/decode.ts';
import { bytes_per_mib } from '../../src/text/quantities.ts';
import type { InstanceAddOptions } from '../commands/instance/instance-add.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';
import { submitJobs } from '../runtime/submit.ts';
import { type CreateOp, createOp, description_chars } from './create-op.ts';
import { type OvfMachine, readDescriptor } from './descriptor.ts';
import { hypervisorParams, instanceName, machineReport, replacedDevices } from './machine-settings.ts';
import { descriptorText, diskFiles, isArchive, unpackArchive, verifyManifest } from './package-files.ts';
import { largeTempDir, withTemporaryImages } from './temporary-images.ts';
import { OvfError } from './xml.ts';

export interface ImportOptions extends InstanceAddOptions {
  readonly vm?: string;
  readonly deploymentOption?: string;
  readonly keepDevices?: boolean;
  readonly tempDir?: string;
}

/** The feature level that brought SATA and PVSCSI. It is assumed if the cluster's own level is not known. */
const sata_level = 4;

interface Planned {
  readonly name: string;
  readonly machine: OvfMachine;
}

function plan(
  machines: readonly OvfMachine[],
  name: string | undefined,
  { vm }: ImportOptions,
): readonly Planned[] {
  const chosen = machines.filter((machine) => vm === undefined || machine.name === vm);
  const choices = `--vm NAME, which is one of: ${machines.map((machine) => machine.name).join(', ')}`;
  if (chosen.length === 0) throw usageError(`the package has no virtual machine "${vm}"`, choices);
  if (chosen.length > 1 && name !== undefined)
    throw usageError(`one name was given for ${chosen.length} virtual machines`, choices);
  const names = chosen.map(instanceName);
  return chosen.map((machine, at) => {
    const is_unique = names.filter((each) => each === names[at]).length === 1;
    return { machine, name: name ?? (is_unique ? names[at]! : `${names[at]!.slice(0, 56)}-${at + 1}`) };
  });
}

/**
 * Returns warnings about each way in which the instance will differ from what the package and the options ask
 * for.
 */
function warningsOf(machine: OvfMachine, hvparams: Params, options: ImportOptions): readonly string[] {
  const hint = options.keepDevices ? '' : '; see --keep-devices';
  const drops_template = machine.disks.length === 0 && options.diskTemplate !== undefined;
  return [
    ...replacedDevices(options.nics ? machine : { ...machine, nics: [] }, hvparams).map(
      (text) => text + hint,
    ),
    ...(machine.secure_boot && !('secure_boot' in hvparams)
      ? ['Secure Boot is off, because it cannot be combined with the values of -H']
      : []),
    ...(machine.tpm
      ? ['the contents of the TPM are not imported, so an encrypted disk needs its recovery key']
      : []),
    ...(drops_template ? ['-t has no effect, because the machine has no disks'] : []),
    ...(machine.description.length > description_chars
      ? [`the description is cut after ${description_chars} characters`]
      : []),
    ...machine.left_out.map((what) => `not imported: ${what}`),
  ];
}

/**
 * Returns the instance's settings after the options are applied. `--dry-run` shows them next to the contents
 * of the package.
 */
function outcomeOf(planned: Planned, options: ImportOptions) {
  const { hvparams, beparams, nics } = packageOp(planned, [], options);
  const warnings = warningsOf(planned.machine, hvparams, options);
  return { hvparams, beparams, nic_count: (nics as readonly unknown[]).length, warnings };
}

const listed = (params: object): string =>
  Object.entries(params)
    .map(([key, value]) => `${key}=${value}`)
    .join(',');

function describe({ name, machine }: Planned, options: ImportOptions): readonly string[] {
  const { hvparams, beparams, nic_count, warnings } = outcomeOf({ name, machine }, options);
  const { vcpus, memory_mib, firmware, disks, nics } = machine;
  return [
    `${name} (from "${machine.name}"): vCPUs ${vcpus}, memory ${memory_mib} MiB, firmware ${firmware}`,
    ...disks.map(({ size_bytes, file }, at) => {
      const size =
        size_bytes === null ? 'the size of its image' : `${Math.ceil(size_bytes / bytes_per_mib)} MiB`;
      return `  disk ${at}: ${size}, ${file === null ? 'empty' : `from ${file.href}`}`;
    }),
    ...nics.map(
      ({ model, network }, at) => `  NIC ${at}: ${model ?? 'any model'}${network ? ` in "${network}"` : ''}`,
    ),
    `  created with: -B ${listed(beparams)} -H ${listed(hvparams)}, NICs ${nic_count}`,
    ...warnings.map((text) => `  WARNING: ${text}`),
  ];
}

/**
 * Builds the opcode that creates the instance. The disk sizes are raised later if the images are larger. A
 * NIC joins the cluster's network that has the same name as in the package, if there is one.
 */
function packageOp(
  { name, machine }: Planned,
  networks: readonly unknown[],
  options: ImportOptions,
  feature_level?: number,
): CreateOp {
  const op = createOp(name, machine, hypervisorParams(machine, options.keepDevices, feature_level), options);
  const nics = machine.nics.map(({ network }) => (networks.includes(network) ? { network, ip: 'pool' } : {}));
  return options.net !== undefined || !options.nics ? op : { ...op, nics };
}

function importMachine(
  session: Session,
  op: CreateOp,
  files: readonly (string | null)[],
  options: ImportOptions,
): Promise<ExitStatus> {
  return withTemporaryImages(session, files, options, (images, sizes_mib) => {
    const disks = op.disks.map((disk, at) => ({ ...disk, size: Math.max(disk.size, sizes_mib[at]!) }));
    return submitJobs(session, [[{ ...op, disks, skein_disk_images: images }]], options);
  });
}

async function importAll(
  session: Session,
  path: string,
  planned: readonly Planned[],
  options: ImportOptions,
): Promise<ExitStatus> {
  const networks = (await session.query('network', [], false, ['name'])).map(({ name }) => name);
  // Not every caller may read the cluster's settings.
  const clusters = options.keepDevices ? await session.query('cluster', [], false).catch(() => []) : [];
  const feature_level = Number(clusters[0]?.feature_level ?? sata_level);
  const ops = planned.map((each) => packageOp(each, networks, options, feature_level));
  // Do a dry run first, so that a name conflict or a lack of memory is found before gigabytes are unpacked.
  const status = await submitJobs(
    session,
    ops.map((op) => [op]),
    { dryRun: true, quiet: true },
  );
  if (status !== exit_status.ok) return status;
  const scratch = mkdtempSync(
    join(resolve(session.terminal.cwd, options.tempDir ?? largeTempDir()), 'skein-ovf-'),
  );
  try {
    const descriptor = (await isArchive(path)) ? await unpackArchive(path, scratch) : path;
    if (!(await verifyManifest(descriptor)))
      session.terminal.err('WARNING: the package has no manifest, so its files were not verified\n');
    for (const [at, { name, machine }] of planned.entries()) {
      const unknown = machine.nics.flatMap(({ network }, index) =>
        network === null || networks.includes(network) || options.net !== undefined || !options.nics
          ? []
          : `NIC ${index} uses the default link, because the cluster has no network "${network}"`,
      );
      for (const text of [...warningsOf(machine, ops[at]!.hvparams, options), ...unknown])
        session.terminal.err(`WARNING: ${name}: ${text}\n`);
      const own = await importMachine(
        session,
        ops[at]!,
        await diskFiles(dirname(descriptor), machine.disks, scratch),
        options,
      );
      if (own !== exit_status.ok) return own;
    }
    return exit_status.ok;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

export async function importPackage(
  session: Session,
  file: string,
  name: string | undefined,
  options: ImportOptions,
): Promise<ExitStatus> {
  const path = resolve(session.terminal.cwd, file);
  try {
    const planned = plan(readDescriptor(await descriptorText(path), options.deploymentOption), name, options);
    if (!options.dryRun) return await importAll(session, path, planned, options);
    if (session.globals.json)
      session.printJson(
        planned.map((each) => ({ ...machineReport(each.machine, each.name), ...outcomeOf(each, options) })),
      );
    else session.printLines(planned.flatMap((each) => describe(each, options)));
    return exit_status.ok;
  } catch (error) {
    const is_input =
      error instanceof OvfError || error instanceof TextError || 'syscall' in (error as object);
    throw is_input ? new CliError(`cannot import ${file}: ${(error as Error).message}`, '') : error;
  }
}
