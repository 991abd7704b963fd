/** Shared helpers for the tests of mirrored disks, which use one guest with replicas on two hosts. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ProcessId, statOf } from '../../cli/lab/proc.ts';
import { imageNames } from './image-names.ts';
import { commandLine, type Lab, rowOf, waitUntil } from './support.ts';
import { addGuest } from './support-guest.ts';

export const instance = 'web1';

/**
 * Creates the mirrored guest. It first waits until both nodes are healthy, because on a busy machine a host
 * may have been unreachable briefly, and then gets no new instances for a while.
 */
export async function addMirrored(lab: Lab, via: string, home: string, second: string): Promise<void> {
  for (const node of [home, second])
    await waitUntil(
      async () => (await rowOf(lab, via, 'node', node)).health === 'member',
      `${node} takes new work`,
    );
  await addGuest(lab, via, instance, `${home}:${second}`, { template: 'mirror' });
}

export function inSync(lab: Lab, via: string): Promise<unknown> {
  return waitUntil(
    async () => (await rowOf(lab, via, 'instance', instance)).mirror === 'in sync',
    'both copies in sync',
  );
}

/** Returns a process of the host whose command line contains all of `words`. */
export function processOf(lab: Lab, node: string, ...words: readonly string[]): ProcessId {
  const { run_dir } = lab.node(node);
  for (const entry of readdirSync('/proc')) {
    if (!/^\d+$/.test(entry)) continue;
    const line = commandLine(Number(entry)).join(' ');
    if (!line.includes(`${run_dir}/`) || !words.every((word) => line.includes(word))) continue;
    const stat = statOf(Number(entry));
    if (stat) return { pid: stat.pid, start_ticks: stat.start_ticks };
  }
  throw new Error(`no process of ${node} with ${words.join(' and ')}`);
}

export function imagesOf(lab: Lab, node: string): readonly Buffer[] {
  const dir = join(lab.node(node).disk_dir!, instance);
  return imageNames(dir).map((name) => readFileSync(join(dir, name)));
}
