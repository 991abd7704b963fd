/**
 * Finds and checks external storage providers: directories of scripts, as in Ganeti's ExtStorage interface.
 */

import { constants } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { decodeFile } from '../../../text/decode.ts';
import { input_limits } from '../../../text/input-limits.ts';
import { DriverError } from '../../types.ts';
import { type FileStats, filesFor, filesIn } from '../storage-files.ts';
import type { ProviderReport } from '../types.ts';

const required_scripts = ['create', 'remove', 'grow', 'attach', 'detach', 'setinfo', 'verify'] as const;
const optional_scripts = ['open', 'close', 'space', 'snapshot'] as const;

export type Script = (typeof required_scripts)[number] | (typeof optional_scripts)[number];

export interface Provider extends ProviderReport {
  readonly scripts: readonly Script[];
}

/**
 * Ganeti's directories in its order, then the providers that come with Skein. The first provider of a name is
 * used.
 */
export const default_provider_paths: readonly string[] = [
  '/srv/ganeti/extstorage',
  '/usr/local/lib/ganeti/extstorage',
  '/usr/lib/ganeti/extstorage',
  '/usr/share/ganeti/extstorage',
  fileURLToPath(new URL('./providers', import.meta.url)),
];

const valid_name = /^\w[\w+.-]*$/;

function ifMissing<T>(value: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return value;
    throw error;
  };
}

const statOrNull = (path: string): Promise<FileStats | null> =>
  filesFor(path).stat(path).catch(ifMissing(null));

async function hasScript(directory: string, script: Script): Promise<boolean> {
  const path = join(directory, script);
  if (!(await statOrNull(path))?.is_file) return false;
  await filesFor(path)
    .access(path, constants.X_OK)
    .catch((error: NodeJS.ErrnoException) => {
      throw error.code === 'EACCES' ? new Error(`script "${script}" is not executable`) : error;
    });
  return true;
}

async function readParameters(directory: string): Promise<Provider['parameters']> {
  const path = join(directory, 'parameters.list');
  const options = { lenient: true };
  const text = await decodeFile(filesFor(path), path, input_limits.small_file, options).catch(
    ifMissing(null),
  );
  if (text === null) throw new Error('file "parameters.list" is missing');
  return [...text.matchAll(/^[ \t]*([^\s#]\S*)[ \t]*(.*)/gm)].map(([, name = '', description = '']) => ({
    name: name.toLowerCase(),
    description: description.trim(),
  }));
}

async function readProvider(path: string, name: string): Promise<Provider> {
  try {
    const scripts: Script[] = [...required_scripts];
    for (const script of required_scripts)
      if (!(await hasScript(path, script))) throw new Error(`script "${script}" is missing`);
    for (const script of optional_scripts) if (await hasScript(path, script)) scripts.push(script);
    const zeroed = (await statOrNull(join(path, 'zeroed'))) !== null;
    return { name, path, valid: true, reason: '', parameters: await readParameters(path), zeroed, scripts };
  } catch (error) {
    const reason = (error as Error).message;
    return { name, path, valid: false, reason, parameters: [], zeroed: false, scripts: [] };
  }
}

async function findProvider(paths: readonly string[], name: string): Promise<Provider | null> {
  if (!valid_name.test(name)) return null;
  for (const directory of paths) {
    const path = join(directory, name);
    if ((await statOrNull(path))?.is_directory) return await readProvider(path, name);
  }
  return null;
}

/** Lists all providers, including the invalid ones with the reason why they are invalid. */
export async function listProviders(paths: readonly string[]): Promise<readonly Provider[]> {
  const names = await Promise.all(paths.map((path) => filesIn(path).readdir(path).catch(ifMissing([]))));
  const found = await Promise.all([...new Set(names.flat())].sort().map((name) => findProvider(paths, name)));
  return found.filter((provider) => provider !== null);
}

/** Rejects unless the provider is installed and valid. */
export async function needProvider(paths: readonly string[], name: string): Promise<Provider> {
  if (name === '')
    throw new DriverError(
      'invalid',
      'the disk has no storage provider',
      'add provider=NAME to --disk, or set a default: skein cluster modify -D ext:provider=NAME',
    );
  const provider = await findProvider(paths, name);
  if (provider?.valid) return provider;
  const problem = provider === null ? 'is not installed on this node' : `is invalid: ${provider.reason}`;
  throw new DriverError('invalid', `storage provider ${name} ${problem}`, 'see skein storage diagnose');
}
