/** A small file system for tests, on which all writes can be made to hang. It needs loop devices. */
import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';

const run = (program: string, ...args: string[]): unknown => execFileSync(program, args, { timeout: 30_000 });

/** Call it before the test starts processes, which cannot end until it has thawed the file system. */
export async function freezableDirectory(t: TestContext): Promise<{ path: string; freeze(): void }> {
  const dir = await mkdtemp(join(tmpdir(), 'freezable-'));
  const [path, image] = [join(dir, 'mounted'), join(dir, 'image')];
  await mkdir(path);
  run('mkfs.ext4', '-q', image, '32M');
  run('mount', '-o', 'loop', image, path);
  let is_frozen = false;
  t.after(async () => {
    if (is_frozen) run('fsfreeze', '--unfreeze', path);
    run('umount', '--lazy', path);
    await rm(dir, { recursive: true });
  });
  return {
    path,
    freeze() {
      if (!is_frozen) run('fsfreeze', '--freeze', path);
      is_frozen = true;
    },
  };
}
