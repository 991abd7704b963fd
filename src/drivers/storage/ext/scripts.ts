/**
 * Runs the scripts of an external storage provider with Ganeti's environment, and with a time limit, which
 * Ganeti does not have.
 */

import { join } from 'node:path';
import { isLimitName } from '../../../config/disks/disk-limits.ts';
import type { Params } from '../../../config/model.ts';
import { default_path } from '../../process/program-path.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import type { ProviderReport } from '../types.ts';
import type { Provider, Script } from './provider.ts';

export type Environment = Readonly<Record<string, string>>;

export const timeout_param = 'script-timeout';
const default_timeout_s = 120;
/** The upper limit for `script-timeout`, because Node's timers cannot be arbitrarily long. */
const longest_timeout_s = 86_400;

/** Parameters that only Skein reads. */
export const isOwnParam = (key: string): boolean => key === timeout_param || isLimitName(key);

export function parameterEnvironment(params: Params): Environment {
  const given = Object.entries(params).filter(([key, value]) => value !== null && !isOwnParam(key));
  // Ganeti's scripts expect Python's spelling.
  const text = (value: Params[string]): string =>
    typeof value === 'boolean' ? (value ? 'True' : 'False') : String(value);
  return Object.fromEntries(given.map(([key, value]) => [`EXTP_${key.toUpperCase()}`, text(value)]));
}

/**
 * Runs a script and resolves with its standard output. The result is '' if the script is optional and the
 * provider does not have it.
 */
export async function runScript(
  provider: Provider,
  script: Script,
  params: Params,
  env: Environment = {},
): Promise<string> {
  if (!provider.scripts.includes(script)) return '';
  const argv = [join(provider.path, script)];
  const wanted_s = Number(params[timeout_param]);
  const inherited = { PATH: default_path, ...(process.env as Environment), LC_ALL: 'C' };
  try {
    const { stdout } = await runCommand(argv, {
      cwd: provider.path,
      env: { ...inherited, ...parameterEnvironment({ ...params, provider: provider.name }), ...env },
      timeout_ms: 1000 * (wanted_s > 0 ? Math.min(wanted_s, longest_timeout_s) : default_timeout_s),
    });
    return stdout;
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    const what = error.message.replace(`"${argv.join(' ')}"`, `script "${script}"`);
    const hint = `check the storage, or allow more time: skein cluster modify -D ext:${timeout_param}=SECONDS`;
    throw new DriverError(
      error.code,
      `storage provider ${provider.name}: ${what}`,
      error.code === 'timeout' ? hint : '',
    );
  }
}

/** Returns the provider's total and free space, or undefined if it has no `space` script. */
export async function spaceOf(provider: Provider, params: Params): Promise<ProviderReport['space']> {
  if (!provider.scripts.includes('space')) return undefined;
  const output = (await runScript(provider, 'space', params)).trim();
  const [, total, free] = /^(\d+)\s+(\d+)$/.exec(output) ?? [];
  if (free !== undefined) return { total_mib: Number(total), free_mib: Number(free) };
  throw new DriverError(
    'failed',
    `storage provider ${provider.name}: script "space" printed ${JSON.stringify(output.slice(0, 80))}: expected the total and the free space in MiB`,
  );
}
