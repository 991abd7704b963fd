/** Reads files that contain a JSON list of objects. */

import { parseJson } from '../../src/text/decode.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { readTextFileSync } from '../../src/text/read-file.ts';
import { CliError, usageError } from '../runtime/exit-status.ts';

/**
 * Reads a JSON file and returns its list of objects, which must not be empty.
 * @throws CliError that names the file and shows `example`, if the file cannot be read or has other content
 */
export function readJsonList(path: string, example: string): readonly Readonly<Record<string, unknown>>[] {
  let list: unknown;
  try {
    list = parseJson(readTextFileSync(path, input_limits.job_file));
  } catch (error) {
    throw new CliError(`${path}: ${(error as Error).message}`, `a file with ${example}`);
  }
  const isObject = (one: unknown) => typeof one === 'object' && one !== null && !Array.isArray(one);
  if (Array.isArray(list) && list.length > 0 && list.every(isObject))
    return list as readonly Readonly<Record<string, unknown>>[];
  throw usageError(`${path} must contain a list of objects`, example);
}
