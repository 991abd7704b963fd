/**
 * `skein instance export`: exports an instance to this node under a temporary name, converts that export into
 * an OVA file, and then removes the export.
 */

import { randomBytes } from 'node:crypto';
import { accessSync, constants } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { config_file, type ExportConfig, readExportConfig } from '../../src/ganeti/export-config.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { CliError, type ExitStatus, exit_status } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';
import { submitJobs } from '../runtime/submit.ts';
import { isOn } from './write-descriptor.ts';
import { refuseExisting, writePackage } from './write-package.ts';
import { OvfError } from './xml.ts';

export interface ExportOptions {
  readonly ova: string;
  readonly shutdown?: boolean;
}

function warningsAbout({ hvparams, tags }: ExportConfig): readonly string[] {
  const switches = ['hyperv', 'use_localtime']
    .filter((name) => isOn(hvparams[name]))
    .map((name) => `${name}=true`);
  return [
    switches.length > 0 && `an OVA cannot hold all of its settings; import it with -H ${switches.join(',')}`,
    tags.length > 0 && 'an OVA cannot hold its tags',
    hvparams['kernel_path'] &&
      'it boots a kernel from its host, so the OVA boots only if the disk has a boot loader',
    isOn(hvparams['tpm']) && 'an OVA cannot hold its TPM',
    (isOn(hvparams['uefi']) || isOn(hvparams['secure_boot'])) &&
      'an OVA cannot hold its UEFI variables, so the guest needs the fallback boot loader EFI/BOOT/BOOTX64.EFI',
  ].filter((text): text is string => typeof text === 'string' && text !== '');
}

async function convert({ terminal }: Session, dir: string, path: string, description: string): Promise<void> {
  const config = readExportConfig(readTextFileSync(join(dir, config_file), input_limits.small_file));
  for (const warning of warningsAbout(config)) terminal.err(`WARNING: ${config.name}: ${warning}\n`);
  await writePackage(
    dir,
    { ...config, description },
    {
      format: 'vmdk',
      gzip: false,
      external: true,
      output_dir: dirname(path),
      ova: basename(path),
      tell: (text) => terminal.err(`${text}\n`),
    },
  );
}

async function exportTo(
  session: Session,
  instance: string,
  path: string,
  shutdown: boolean,
): Promise<ExitStatus> {
  refuseExisting(path);
  accessSync(dirname(path), constants.W_OK);
  const { name, description } = await session.queryOne('instance', instance);
  const { name: target_node } = await session.call('status', {});
  const skein_export_name = `ova-export-${randomBytes(4).toString('hex')}`;
  const op = { OP_ID: 'OP_BACKUP_EXPORT', instance_name: name, target_node, shutdown, skein_export_name };
  let dir = '';
  try {
    const status = await submitJobs(
      session,
      [[op]],
      {},
      {
        onSuccess: () => undefined,
        onResult(job) {
          dir = String((job.ops[0]!.result as readonly unknown[])[2]);
        },
      },
    );
    if (status !== exit_status.ok) return status;
    await convert(session, dir, path, String(description ?? ''));
  } finally {
    await submitJobs(session, [[{ OP_ID: 'OP_BACKUP_REMOVE', instance_name: skein_export_name }]], {
      quiet: true,
    });
  }
  if (!session.globals.json) session.print(`Exported ${name} to ${path}`);
  return exit_status.ok;
}

export async function exportInstance(
  session: Session,
  instance: string,
  options: ExportOptions,
): Promise<ExitStatus> {
  try {
    return await exportTo(
      session,
      instance,
      resolve(session.terminal.cwd, options.ova),
      options.shutdown === true,
    );
  } catch (error) {
    const is_input = error instanceof OvfError || 'syscall' in (error as object);
    throw is_input ? new CliError(`cannot export ${instance}: ${(error as Error).message}`, '') : error;
  }
}
