/** A small btrfs file system for tests, whose subvolumes have real quotas. */
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '../process/run-command.ts';
import { needsPrograms, needsRoot, type Skip } from './needs.ts';

export interface Btrfs {
  /** Creates a subvolume, and resolves with its path. */
  subvolume(name: string): Promise<string>;
  /** @param size A size such as `1M`, or `none`. */
  limit(subvolume: string, size: string): Promise<void>;
  /** Damages the block that has these bytes, so that reading it or writing a part of it fails with EIO. */
  damage(bytes: Buffer): Promise<void>;
  remove(): Promise<void>;
}

const run = async (...argv: readonly string[]): Promise<void> =>
  void (await runCommand(argv, { timeout_ms: 60_000 }));

export const needsBtrfs = async (): Promise<Skip> => needsRoot() || (await needsPrograms('mkfs.btrfs'));

export async function createBtrfs(): Promise<Btrfs> {
  const dir = await mkdtemp(join(tmpdir(), 'skein-btrfs-'));
  const [image, point] = [join(dir, 'image'), join(dir, 'mount')];
  await mkdir(point);
  await run('truncate', '--size', '256M', image);
  await run('mkfs.btrfs', '--quiet', image);
  await run('mount', '-o', 'loop', image, point);
  await run('btrfs', 'quota', 'enable', point);
  return {
    async subvolume(name) {
      await run('btrfs', 'subvolume', 'create', join(point, name));
      return join(point, name);
    },
    async limit(subvolume, size) {
      // Through the subvolume's own path, the change would itself count against the exceeded quota.
      const { stdout } = await runCommand(['btrfs', 'inspect-internal', 'rootid', subvolume], {
        timeout_ms: 60_000,
      });
      await run('btrfs', 'qgroup', 'limit', size, `0/${stdout.trim()}`, point);
    },
    async damage(bytes) {
      await run('umount', point);
      const content = await readFile(image);
      // A block may also be in the log of the file system, or in space that has been freed.
      for (let at = content.indexOf(bytes); at !== -1; at = content.indexOf(bytes, at)) content[at]! ^= 0xff;
      await writeFile(image, content);
      await run('mount', '-o', 'loop', image, point);
    },
    async remove() {
      await run('umount', '--lazy', point);
      await rm(dir, { recursive: true });
    },
  };
}
