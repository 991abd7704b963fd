/** Keeps old state in the data directory, under numbered names, so that an administrator can still inspect it. */
import { readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { copyDurable, syncDirectory } from '../../drivers/process/durable-file.ts';

async function unusedPath(directory: string, nameOf: (n: number) => string): Promise<string> {
  const taken = await readdir(directory);
  let n = 1;
  while (taken.includes(nameOf(n))) n += 1;
  return join(directory, nameOf(n));
}

/** Moves a damaged state image next to the damaged log. Both are deleted when this host rejoins. */
export async function setImageAside(data_dir: string): Promise<void> {
  const log_dir = join(data_dir, 'log');
  await rename(join(data_dir, 'state'), await unusedPath(log_dir, (n) => `damaged-${n}-state`));
  await syncDirectory(log_dir);
  await syncDirectory(data_dir);
}

/** Copies everything that belongs to the membership, and returns the path of the copy. */
export async function keepCopy(data_dir: string, name: string): Promise<string> {
  const to = await unusedPath(data_dir, (n) => `${name}-${n}`);
  await copyDurable(data_dir, ['log', 'state', 'journal', 'member.json'], to);
  return to;
}
