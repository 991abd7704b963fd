/**
 * `ovfconverter`, with Ganeti's options. It converts between OVF packages and export directories, and needs
 * no cluster.
 */

import { basename, dirname, resolve } from 'node:path';
import { Command, CommanderError, Option } from 'commander';
import { readExportConfig } from '../../src/ganeti/export-config.ts';
import { ConfigError } from '../../src/ganeti/ini.ts';
import { TextError } from '../../src/text/decode.ts';
import { printable } from '../../src/text/escape.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { collect } from '../options/collect.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import { type ConverterImport, convertPackage } from './converter-import.ts';
import { type DiskFile, disk_formats } from './write-descriptor.ts';
import { writePackage } from './write-package.ts';
import { OvfError } from './xml.ts';

export interface ConverterIo {
  readonly cwd: string;
  out(text: string): void;
  err(text: string): void;
}

interface Options extends ConverterImport {
  readonly outputDir?: string;
  readonly verbose?: boolean;
  readonly debug?: boolean;
  readonly format?: string;
  readonly compress?: boolean;
  readonly external?: boolean;
  readonly ova?: boolean;
}

const export_dir = '/var/lib/skein/export';

const importOptions = (): readonly Option[] => [
  new Option('-B, --backend-parameters <params>', 'memory and CPUs, such as memory=2g,vcpus=2'),
  new Option(
    '-H, --hypervisor-parameters <params>',
    'the hypervisor and its parameters, such as kvm:acpi=true',
  ),
  new Option('-t, --disk-template <template>', 'the disk template; diskless leaves the disks out'),
  new Option('--disk <index:params>', 'replace the disks with empty ones, such as 0:size=10g').argParser(
    collect,
  ),
  new Option('--net <index:params>', 'replace the NICs, such as 0:mode=bridged,link=br0').argParser(collect),
  new Option('--no-nics', 'leave the NICs out'),
  new Option('-o, --os-type <os>', 'the OS definition of the instance'),
  new Option('-O, --os-parameters <params>', 'parameters of the OS definition'),
  new Option('--tags <tags>', 'tags, separated by commas'),
  new Option('--vm <name>', 'the virtual machine to convert, if the package has several'),
  new Option('--deployment-option <id>', 'one of the sizes that the package offers'),
];

const exportOptions = (): readonly Option[] => [
  new Option(
    '-f, --format <format>',
    `the format of the disks: ${Object.keys(disk_formats).join(', ')} (required)`,
  ),
  new Option('--compress', 'compress the disks with gzip'),
  new Option('--external', 'leave out Ganeti’s own settings, for other products'),
  new Option('--ova', 'pack all files into an OVA'),
];

export function converterProgram(): Command {
  const program = new Command('ovfconverter')
    .description('convert between OVF packages and the export directories of Skein and Ganeti')
    .argument('<mode>', 'import (from OVF) or export (to OVF)')
    .argument('<file>', 'an .ovf or .ova file to import, or the config.ini of an export directory')
    .option('-n, --name <name>', 'the name of the instance (default: the one in the file)')
    .option(
      '--output-dir <dir>',
      `where to write (default: ${export_dir} for import, the file’s directory for export)`,
    )
    .option('-v, --verbose', 'print each step')
    .option('-d, --debug', 'the same as --verbose');
  for (const option of importOptions()) program.addOption(option.helpGroup('Import options:'));
  for (const option of exportOptions()) program.addOption(option.helpGroup('Export options:'));
  return program;
}

function exportPackage(
  path: string,
  output_dir: string,
  options: Options,
  tell: (text: string) => void,
): Promise<string> {
  const { format = '', compress = false, external = false } = options;
  if (!Object.hasOwn(disk_formats, format))
    throw usageError(
      format === 'cow' ? 'QEMU no longer has the format cow' : 'export needs a valid --format',
      `--format with one of ${Object.keys(disk_formats).join(', ')}`,
    );
  const config = readExportConfig(readTextFileSync(path, input_limits.small_file));
  const name = options.name ?? config.name;
  const how = { format: format as DiskFile['format'], gzip: compress, external, output_dir, tell };
  return writePackage(
    dirname(path),
    { ...config, name },
    { ...how, ova: options.ova ? `${name}.ova` : null },
  );
}

async function convert(program: Command, io: ConverterIo): Promise<void> {
  const [mode, file] = program.args as [string, string];
  const options = program.opts<Options>();
  if (mode !== 'import' && mode !== 'export') throw usageError(`unknown mode "${mode}"`, 'import or export');
  const others = mode === 'import' ? exportOptions() : importOptions();
  const wrong = others.find((option) => program.getOptionValueSource(option.attributeName()) === 'cli');
  if (wrong !== undefined)
    throw usageError(`${wrong.long} is not allowed for ${mode}`, 'ovfconverter --help');
  const path = resolve(io.cwd, file);
  const output_dir = resolve(io.cwd, options.outputDir ?? (mode === 'import' ? export_dir : dirname(path)));
  const tell = (text: string): void => void ((options.verbose || options.debug) && io.err(`${text}\n`));
  try {
    if (mode === 'export') return io.out(`Wrote ${await exportPackage(path, output_dir, options, tell)}\n`);
    const dir = await convertPackage(path, output_dir, options, tell);
    io.out(
      `Wrote ${dir}\nNext: skein backup import --src-node THIS-NODE --src-dir ${dir} ${basename(dir)}\n`,
    );
  } catch (error) {
    const is_input = [OvfError, ConfigError, TextError].some((kind) => error instanceof kind);
    if (error instanceof CliError || !(is_input || 'code' in (error as object))) throw error;
    throw new CliError(`cannot convert ${file}: ${(error as Error).message}`, '');
  }
}

export async function runConverter(argv: readonly string[], io: ConverterIo): Promise<ExitStatus> {
  const program = converterProgram().exitOverride().configureOutput({ writeOut: io.out, writeErr: io.err });
  try {
    await convert(program.parse(argv, { from: 'user' }), io);
    return exit_status.ok;
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exit_status.ok : exit_status.usage;
    if (!(error instanceof CliError)) throw error;
    io.err(printable(`ovfconverter: ${error.message}\n${error.next === '' ? '' : `Try: ${error.next}\n`}`));
    return error.exit;
  }
}
