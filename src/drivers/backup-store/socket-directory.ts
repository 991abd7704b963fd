import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * An agent uses its run directory, so that what a crash leaves there ends with the host's boot or with its
 * lab.
 */
export function makeSocketDirectory(): Promise<string> {
  return mkdtemp(join(process.env['SKEIN_RUN_DIR'] || tmpdir(), 'backup-'));
}
