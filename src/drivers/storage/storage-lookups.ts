/** The calls on storage that change nothing and leave no file open. The first argument of each is a path. */
import type { Stats } from 'node:fs';
import * as fs from 'node:fs/promises';

const plain = (stats: Stats) => ({
  size: stats.size,
  blocks: stats.blocks,
  mtime_ms: stats.mtimeMs,
  mode: stats.mode,
  gid: stats.gid,
  dev: stats.dev,
  ino: stats.ino,
  rdev: stats.rdev,
  is_file: stats.isFile(),
  is_directory: stats.isDirectory(),
  is_block_device: stats.isBlockDevice(),
});

export const lookups = {
  access: (path: string, mode?: number) => fs.access(path, mode),
  stat: (path: string) => fs.stat(path).then(plain),
  lstat: (path: string) => fs.lstat(path).then(plain),
  statfs: (path: string) =>
    fs.statfs(path).then(({ type, bsize, blocks, bavail, files, ffree }) => ({
      type,
      bsize,
      blocks,
      bavail,
      files,
      ffree,
    })),
  realpath: (path: string) => fs.realpath(path),
  readdir: async (path: string) =>
    (await fs.readdir(path, { withFileTypes: true })).map((entry) => ({
      name: entry.name,
      is_file: entry.isFile(),
      is_directory: entry.isDirectory(),
    })),
  readFile: (path: string): Promise<Buffer> => fs.readFile(path),
  async readStart(path: string, length: number): Promise<Buffer> {
    const file = await fs.open(path, 'r');
    try {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, 0);
      return buffer.subarray(0, bytesRead);
    } finally {
      await file.close();
    }
  },
};
