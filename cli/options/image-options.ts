/** The options for images, ISOs and cloud-init. Each stands for one of Skein's own OS parameters. */

import type { Command } from 'commander';
import { cloud_init_params, os_image_param, os_iso_param } from '../../src/config/instances/os-parameters.ts';
import { filledLines } from '../../src/text/decode.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { usageError } from '../runtime/exit-status.ts';
import { collect } from './collect.ts';
import type { KeyValues } from './key-values.ts';
import { type OsParameterOptions, osParametersOf } from './os-parameters.ts';

export interface ImageOptions {
  readonly image?: string;
  readonly iso?: string;
  readonly cloudInit?: boolean;
  readonly sshKey?: readonly string[];
  readonly userData?: string;
  readonly dns?: string;
}

/** A line of `authorized_keys`, which may begin with options. */
const public_key = /(^|\s)(ssh|ecdsa|sk)-[\w@.-]+\s+AAAA[A-Za-z0-9+/]+=*(\s|$)/;

export function addCloudInitOptions(command: Command): Command {
  return command
    .option('--ssh-key <file>', 'file with public SSH keys for cloud-init; can be repeated', collect)
    .option('--user-data <file>', 'file with user data for cloud-init')
    .option('--dns <addresses>', 'name servers for cloud-init, separated by commas');
}

export function addImageOptions(command: Command): Command {
  return addCloudInitOptions(command)
    .option(
      '--image <image>',
      'write this image to the first disk (see `skein image list`), and enable cloud-init',
    )
    .option(
      '--iso <image>',
      'put this ISO from the catalog into the CD-ROM drive, and boot it while the disk is empty',
    )
    .option('--no-cloud-init', 'do not give the guest a cloud-init volume');
}

function readFile(option: string, path: string): string {
  try {
    return readTextFileSync(path, input_limits.small_file);
  } catch (error) {
    throw usageError(`${option}: ${path}: ${(error as Error).message}`, `${option} FILE`);
  }
}

/** No error repeats a line, because the file may be a private key. */
function keysIn(path: string): readonly string[] {
  const text = readFile('--ssh-key', path);
  if (text.includes('PRIVATE KEY'))
    throw usageError(`--ssh-key: ${path} is a private key`, `--ssh-key ${path}.pub`);
  const lines = filledLines(text).filter(({ line }) => !line.trimStart().startsWith('#'));
  const wrong = lines.find(({ line }) => !public_key.test(line));
  if (wrong === undefined && lines.length > 0) return lines.map(({ line }) => line.trim());
  throw usageError(
    `--ssh-key: ${wrong ? `line ${wrong.number} of ${path} is not a` : `${path} contains no`} public key in OpenSSH's format`,
    '--ssh-key ~/.ssh/id_ed25519.pub',
  );
}

/** cloud-init would ignore anything else without telling the administrator. */
function userDataIn(path: string): string {
  const text = readFile('--user-data', path).replaceAll('\r\n', '\n').trimStart();
  if (/^(#cloud-|#!|#include|#part-handler|## *template:|Content-Type:|MIME-Version:)/i.test(text))
    return text;
  throw usageError(
    `--user-data: ${path} does not begin with #cloud-config or #!`,
    'add #cloud-config as its first line',
  );
}

function imageParametersOf(options: ImageOptions): {
  readonly open: KeyValues;
  readonly hidden: KeyValues;
} {
  const { image, iso, sshKey, userData, dns } = options;
  const is_configured = [sshKey, userData, dns].some((value) => value !== undefined);
  if (is_configured && options.cloudInit === false)
    throw usageError('--ssh-key, --user-data and --dns need cloud-init', 'leave out --no-cloud-init');
  const enabled = is_configured || (image !== undefined && options.cloudInit !== false);
  return {
    open: {
      ...(image !== undefined && { [os_image_param]: image }),
      ...(iso !== undefined && { [os_iso_param]: iso }),
      ...(enabled && { [cloud_init_params.enabled]: 'yes' }),
      ...(sshKey && { [cloud_init_params.ssh_keys]: sshKey.flatMap(keysIn).join('\n') }),
      ...(dns !== undefined && { [cloud_init_params.dns]: dns }),
    },
    hidden: userData === undefined ? {} : { [cloud_init_params.user_data]: userDataIn(userData) },
  };
}

/** The opcode's OS parameters, from `-O` and its relatives and from the options of this file. */
export function osParametersWithImage(
  options: ImageOptions & OsParameterOptions,
): ReturnType<typeof osParametersOf> {
  const given = osParametersOf(options);
  const { open, hidden } = imageParametersOf(options);
  return {
    ...given,
    ...(Object.keys(open).length > 0 && { osparams: { ...given.osparams, ...open } }),
    ...(Object.keys(hidden).length > 0 && { osparams_private: { ...given.osparams_private, ...hidden } }),
  };
}
