/**
 * Records in package-lock.json that the pinned Node needs glibc, which its package does not declare. With
 * musl, npm must leave it out, or it would hide a Node that works. Run this after an update of the
 * dependencies: `node scripts/package/lock-libc.ts`.
 */
import { readFileSync, writeFileSync } from 'node:fs';

interface Lock {
  readonly packages: Readonly<Record<string, { libc?: string[] }>>;
}

const lock_file = new URL('../../package-lock.json', import.meta.url);

export const readLock = (): Lock => JSON.parse(readFileSync(lock_file, 'utf8')) as Lock;

if (import.meta.main) {
  const lock = readLock();
  for (const arch of ['x64', 'arm64']) lock.packages[`node_modules/node-linux-${arch}`]!.libc = ['glibc'];
  writeFileSync(lock_file, `${JSON.stringify(lock, null, 2)}\n`);
}
