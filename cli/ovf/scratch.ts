/** A temporary directory for a conversion, which is also removed when the user interrupts the command. */

import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { OvfError } from './xml.ts';

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Runs `use` with a new temporary directory, and removes the directory afterwards.
 * @param parent the directory in which the temporary directory is made, so that results can be renamed into
 * it. It is created if necessary.
 */
export async function withScratch<T>(
  parent: string,
  use: (dir: string, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  await mkdir(parent, { recursive: true, mode: 0o700 });
  const dir = await mkdtemp(join(parent, '.skein-ovf-'));
  const stop = new AbortController();
  const interrupt = (): void => stop.abort();
  for (const name of signals) process.once(name, interrupt);
  try {
    return await use(dir, stop.signal);
  } catch (error) {
    throw stop.signal.aborted ? new OvfError('the conversion was interrupted') : error;
  } finally {
    for (const name of signals) process.off(name, interrupt);
    await rm(dir, { recursive: true, force: true });
  }
}
