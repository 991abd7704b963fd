/**
 * A reset that is done once, though the agent dies before it has noted it. Nothing in a guest's state tells
 * of one, so QEMU is asked on a monitor for resets alone, whose answers it also writes to a file: they name
 * the key that it was asked with.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { GuestFiles } from './guest-directory.ts';
import { connectQmp, type QmpClient } from './qmp.ts';

/** @param usual the guest's other monitor: all that one has which an earlier version started */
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
  // Commands are carried out in order: once this one has negotiated, what the last client asked is done or
  // dropped.
  const client = await connectQmp(files.reset_qmp, { timeout_ms });
  try {
    const answers = await readFile(files.reset_log, 'utf8');
    if (!answers.includes(JSON.stringify(key))) await client.executeAs(key, 'system_reset', timeout_ms);
  } finally {
    client.close();
  }
}
