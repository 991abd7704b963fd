/**
 * Resets a guest exactly once, even if the agent dies before it has recorded the reset. A guest's state does
 * not show whether it was reset. The command is therefore sent on a dedicated monitor, whose answers QEMU
 * also writes to a log file. Each answer contains the key of its request, so a repeated request is
 * recognized.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { GuestFiles } from './guest-directory.ts';
import { connectQmp, type QmpClient } from './qmp.ts';

/**
 * @param usual The guest's main monitor. It is used for a guest that an earlier version started without the
 * reset monitor.
 */
export async function resetOnce(
  usual: QmpClient,
  files: GuestFiles,
  key: string,
  timeout_ms: number,
): Promise<void> {
  if (!existsSync(files.reset_qmp)) {
    await usual.execute('system_reset', undefined, timeout_ms);
    return;
  }
  // QEMU handles commands in order. Once this connection has been negotiated, the previous client's reset has
  // either been carried out or dropped.
  const client = await connectQmp(files.reset_qmp, { timeout_ms });
  try {
    const answers = await readFile(files.reset_log, 'utf8');
    if (!answers.includes(JSON.stringify(key))) await client.executeAs(key, 'system_reset', timeout_ms);
  } finally {
    client.close();
  }
}
