/**
 * `ip link set` for many guests at once. Starting a program for each of hundreds would keep the last cut off
 * for seconds.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from '../host-commands.ts';
import { host_network } from '../namespace.ts';

const gather_ms = 5;

let gathering: { readonly lines: string[]; readonly done: Promise<void> } | null = null;

/** Calls that are made together share one process. The change must be one that can be repeated. */
export async function setLink(device: string, ...settings: readonly string[]): Promise<void> {
  const words = ['link', 'set', 'dev', device, ...settings];
  const alone = async (): Promise<void> => void (await run('ip', ...words));
  // A batch gives quotes and other characters a meaning.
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
  // A batch stops at its first error, which may be another guest's.
  await gathering.done.catch(alone);
}
