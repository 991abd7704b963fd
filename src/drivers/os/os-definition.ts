/**
 * Reads OS definitions, which are directories of scripts that install an operating system. They follow
 * Ganeti's OS interface, in the versions 10, 15 and 20. An invalid definition is reported with the reason,
 * and is never left out.
 */
import { constants } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { own_os_params } from '../../config/instances/os-parameters.ts';
import { decodeFile, undecodable } from '../../text/decode.ts';
import { input_limits } from '../../text/input-limits.ts';
import { type FileStats, filesFor, filesIn } from '../storage/storage-files.ts';
import type { OsDefinition } from './types.ts';

export const known_api_versions: readonly number[] = [10, 15, 20];

/**
 * Ganeti's search path in its order, followed by the definitions that come with Skein. The first definition
 * of a name is used.
 */
export const default_os_paths: readonly string[] = [
  '/srv/ganeti/os',
  '/usr/local/lib/ganeti/os',
  '/usr/lib/ganeti/os',
  '/usr/share/ganeti/os',
  fileURLToPath(new URL('./definitions', import.meta.url)),
];

class Invalid extends Error {}

async function readLines(path: string): Promise<readonly string[] | null> {
  try {
    const lines = (await decodeFile(filesFor(path), path, input_limits.small_file, { lenient: true }))
      .split('\n')
      .map((line) => line.trim())
      .filter((line) => line !== '' && !line.startsWith('#'));
    // Only the first word is a name; a description in another encoding does no harm.
    if (lines.some((line) => line.split(/\s/)[0]!.includes(undecodable)))
      throw new Error('it is not UTF-8: save it as UTF-8');
    return lines;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw new Invalid(`${path}: ${(error as Error).message}`);
  }
}

/**
 * Returns null only if the path does not exist. Any other failure makes the definition invalid, so that it is
 * reported.
 */
async function statOrNull(path: string): Promise<FileStats | null> {
  try {
    return await filesFor(path).stat(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    throw new Invalid(`${path}: ${(error as Error).message}`);
  }
}

async function requireScript(directory: string, name: string): Promise<void> {
  const path = join(directory, name);
  const found = await statOrNull(path);
  if (found === null || !found.is_file) throw new Invalid(`script "${name}" is missing`);
  await filesFor(path)
    .access(path, constants.X_OK)
    .catch((error: NodeJS.ErrnoException) => {
      throw new Invalid(
        error.code === 'EACCES' ? `script "${name}" is not executable` : `${path}: ${error.message}`,
      );
    });
  if (name === 'create') await refuseCrlf(path);
}

/**
 * The kernel takes the carriage return for a part of the interpreter's name, and reports only "No such file".
 */
async function refuseCrlf(path: string): Promise<void> {
  const head = await filesFor(path)
    .readStart(path, 128)
    .catch((error: Error) => {
      throw new Invalid(`${path}: ${error.message}`);
    });
  if (/^#! *(\S+\/env +)?\S+\r\n/.test(head.toString('latin1')))
    throw new Invalid('script "create" has Windows line endings (CRLF): convert the scripts with dos2unix');
}

async function apiVersions(directory: string): Promise<readonly number[]> {
  const lines = await readLines(join(directory, 'ganeti_api_version'));
  if (lines === null) throw new Invalid('file "ganeti_api_version" is missing');
  const bad = lines.find((line) => !/^\d+$/.test(line));
  if (bad !== undefined) throw new Invalid(`ganeti_api_version has the line "${bad}", expected a number`);
  const versions = lines.map(Number).sort((a, b) => b - a);
  if (!versions.some((version) => known_api_versions.includes(version))) {
    throw new Invalid(
      `API versions ${versions.join(', ') || '(none)'}: expected one of ${known_api_versions.join(', ')}`,
    );
  }
  return versions;
}

/** Returns the highest API version that both the definition and Skein support, or 0 if there is none. */
export function commonApiVersion(definition: Pick<OsDefinition, 'api_versions'>): number {
  return Math.max(0, ...definition.api_versions.filter((version) => known_api_versions.includes(version)));
}

/**
 * Returns whether a definition accepts an OS parameter. Before API version 20, definitions could not list
 * their parameters, so they accept any, as in Ganeti.
 */
export function takesParameter(
  definition: Pick<OsDefinition, 'api_versions' | 'parameters'>,
  key: string,
): boolean {
  return (
    own_os_params.includes(key) ||
    commonApiVersion(definition) < 20 ||
    definition.parameters.some(({ name }) => name === key.toLowerCase())
  );
}

function parameterOf(line: string): { readonly name: string; readonly description: string } {
  const [, name = line, description = ''] = /^(\S+)\s*(.*)$/.exec(line) ?? [];
  return { name: name.toLowerCase(), description };
}

/** Reads one definition. If it is invalid, `reason` says why. */
export async function readOsDefinition(path: string, name: string): Promise<OsDefinition> {
  const found: { -readonly [K in keyof OsDefinition]: OsDefinition[K] } = {
    name,
    path,
    api_versions: [],
    variants: [],
    parameters: [],
    valid: false,
    reason: '',
  };
  try {
    found.api_versions = await apiVersions(path);
    const version = commonApiVersion(found);
    if (version >= 15) found.variants = (await readLines(join(path, 'variants.list'))) ?? [];
    if (version === 15 && found.variants.length === 0)
      throw new Invalid('API version 15 needs a variants.list with at least one variant');
    if (version >= 20) {
      const lines = await readLines(join(path, 'parameters.list'));
      if (lines === null) throw new Invalid('file "parameters.list" is missing (API version 20 needs it)');
      found.parameters = lines.map(parameterOf);
      await requireScript(path, 'verify');
    }
    if ((await statOrNull(join(path, 'create_untrusted'))) !== null) found.untrusted = true;
    const create = found.untrusted ? 'create_untrusted' : 'create';
    for (const script of [create, 'import', 'export', 'rename']) await requireScript(path, script);
    found.valid = true;
  } catch (error) {
    if (!(error instanceof Invalid)) throw error;
    found.reason = error.message;
  }
  return found;
}

/**
 * Returns null if the path does not exist or is not a directory. An entry that cannot be examined is returned
 * as an invalid definition.
 */
async function definitionAt(path: string, name: string): Promise<OsDefinition | null> {
  try {
    if (!(await statOrNull(path))?.is_directory) return null;
  } catch (error) {
    if (!(error instanceof Invalid)) throw error;
    return {
      name,
      path,
      api_versions: [],
      variants: [],
      parameters: [],
      valid: false,
      reason: error.message,
    };
  }
  return readOsDefinition(path, name);
}

/** Returns all definitions in `paths`, sorted by name. Directories that do not exist are skipped. */
export async function listOsDefinitions(paths: readonly string[]): Promise<readonly OsDefinition[]> {
  const found = new Map<string, OsDefinition>();
  for (const path of paths) {
    const names = await filesIn(path)
      .readdir(path)
      .catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return [];
        throw error;
      });
    for (const name of names.sort()) {
      if (found.has(name) || name.startsWith('.')) continue;
      const definition = await definitionAt(join(path, name), name);
      if (definition !== null) found.set(name, definition);
    }
  }
  return [...found.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}
