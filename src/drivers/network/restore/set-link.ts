/**
 * Batches `ip link set` commands for many guests. Starting a program for each of hundreds of guests would
 * leave the last of them disconnected for seconds.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from '../host-commands.ts';
import { host_network } from '../namespace.ts';

const gather_ms = 5;

let gathering: { readonly lines: string[]; readonly done: Promise<void> } | null = null;

/**
 * Changes a device's settings. Calls that are made at about the same time share one process. The change must
 * be safe to repeat.
 */
export async function setLink(device: string, ...settings: readonly string[]): Promise<void> {
  const words = ['link', 'set', 'dev', device, ...settings];
  const alone = async (): Promise<void> => void (await run('ip', ...words));
  // Run the command alone if it has quotes or other special characters, which `ip -batch` would interpret.
  if (!words.every((word) => /^[\w.-]+$/.test(word))) return alone();
  if (gathering === null) {
    const lines: string[] = [];
    const done = sleep(gather_ms).then(() => {
      gathering = null;
      return host_network.batch('ip', lines);
    });
    gathering = { lines, done };
  }
  gathering.lines.push(words.join(' '));
  // If the batch fails, repeat this command alone. A batch stops at its first error, which may belong to
  // another guest.
  await gathering.done.catch(alone);
}
