import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Creates a temporary directory for sockets. An agent creates it in its run directory, so that anything that
 * a crash leaves behind is removed at the next reboot or, in a test cluster (`skein lab`), when that cluster
 * is removed.
 */
export function makeSocketDirectory(): Promise<string> {
  return mkdtemp(join(process.env['SKEIN_RUN_DIR'] || tmpdir(), 'backup-'));
}
