/** The NoCloud volumes of cloud-init: ISO images with the label `cidata`, which a host makes whenever it starts a guest. */

import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '../process/run-command.ts';

const timeout_ms = 30_000;

function seedPath(dir: string, instance: string): string {
  if (!/^[\w-]+$/.test(instance)) throw new Error(`invalid instance id ${JSON.stringify(instance)}`);
  return join(dir, `${instance}.iso`);
}

/** A guest that has the former volume open keeps it. */
export async function writeSeed(
  dir: string,
  instance: string,
  files: Readonly<Record<string, string>>,
): Promise<string> {
  const path = seedPath(dir, instance);
  // User data often holds passwords.
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const cwd = await mkdtemp(join(dir, 'new-'));
  try {
    for (const [name, text] of Object.entries(files)) await writeFile(join(cwd, name), text);
    const options = ['-quiet', '-input-charset', 'utf-8', '-volid', 'cidata', '-joliet', '-rational-rock'];
    await runCommand(['genisoimage', ...options, '-output', 'seed.iso', ...Object.keys(files)], {
      timeout_ms,
      cwd,
    });
    await rename(join(cwd, 'seed.iso'), path);
    return path;
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}

export function removeSeed(dir: string, instance: string): Promise<void> {
  return rm(seedPath(dir, instance), { force: true });
}
