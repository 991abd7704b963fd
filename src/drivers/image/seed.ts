/**
 * Creates cloud-init's NoCloud volumes, which are ISO images with the label `cidata`. A host creates the
 * volume each time it starts a guest.
 */

import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '../process/run-command.ts';
import type { SeedContents } from './types.ts';

const timeout_ms = 30_000;

function seedPath(dir: string, instance: string): string {
  if (!/^[\w-]+$/.test(instance)) throw new Error(`invalid instance id ${JSON.stringify(instance)}`);
  return join(dir, `${instance}.iso`);
}

/**
 * Writes an instance's volume and resolves with its path. A guest that has the previous volume open keeps
 * reading that one.
 */
export async function writeSeed(
  dir: string,
  instance: string,
  files: Readonly<Record<string, string | Uint8Array>>,
  contents?: SeedContents,
): Promise<string> {
  const path = seedPath(dir, instance);
  // The directory is private, because user data often holds passwords.
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const cwd = await mkdtemp(join(dir, 'new-'));
  try {
    for (const [name, text] of Object.entries(files)) await writeFile(join(cwd, name), text);
    const options = ['-quiet', '-input-charset', 'utf-8', '-volid', 'cidata', '-joliet', '-rational-rock'];
    await runCommand(['genisoimage', ...options, '-output', 'seed.iso', ...Object.keys(files)], {
      timeout_ms,
      cwd,
    });
    await writeFile(join(cwd, 'seed.json'), JSON.stringify(contents ?? null));
    await rename(join(cwd, 'seed.json'), `${path}.json`);
    await rename(join(cwd, 'seed.iso'), path);
    return path;
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
}

export async function seedContents(dir: string, instance: string): Promise<SeedContents | null> {
  try {
    return JSON.parse(await readFile(`${seedPath(dir, instance)}.json`, 'utf8')) as SeedContents | null;
  } catch (error) {
    // A power failure can leave an incomplete file. That is harmless, because it also ends the guest that
    // needed the file.
    if (error instanceof SyntaxError || (error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
}

export async function removeSeed(dir: string, instance: string): Promise<void> {
  const path = seedPath(dir, instance);
  await Promise.all([path, `${path}.json`].map((file) => rm(file, { force: true })));
}
