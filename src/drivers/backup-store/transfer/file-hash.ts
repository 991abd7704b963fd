/** Computes the checksum that protects every byte of a qcow2 file, in either format of backups. */

import { createHash } from 'node:crypto';
import type { BlockChecksum } from '../../nbd/block-checksums.ts';
import type { BackupFormat, FileSum } from '../types.ts';
import { type Hasher, startRunner } from './hasher.ts';
import { inOrder } from './pipelining.ts';

export interface FileHash {
  /**
   * Adds whole clusters in the order of the calls, which may overlap. The bytes must not change until the
   * call has resolved.
   * @param sums The checksums of these clusters, if the caller computes them anyway.
   */
  update(bytes: Buffer, sums?: Promise<readonly BlockChecksum[]>): Promise<void>;
  /** All updates must have resolved. */
  digest(): Promise<FileSum>;
}

export const formatOf = (file: FileSum): BackupFormat => (file.blocks_sha256 === undefined ? 1 : 2);

export const isSameSum = (a: FileSum, b: FileSum): boolean =>
  a.sha256 === b.sha256 && a.blocks_sha256 === b.blocks_sha256;

function hashOfBytes(size_bytes: number): FileHash {
  const run = startRunner(size_bytes);
  return {
    update: async (bytes) => void (await run({ kind: 'update', bytes })),
    digest: async () => ({ sha256: Buffer.from(await run({ kind: 'digest' })).toString('hex') }),
  };
}

/** The list is hashed as it grows, and is never kept. It is text, so that shell commands can produce it. */
function hashOfBlockList(hasher: Hasher): FileHash {
  const list = createHash('sha256');
  const next = inOrder();
  return {
    update: (bytes, sums = hasher.checksumsOf([{ bytes, offset: 0 }])) =>
      next(async () => {
        list.update((await sums).map(({ sum }) => `${sum.toString('hex')}\n`).join(''));
      }, sums),
    digest: async () => ({ blocks_sha256: list.digest('hex') }),
  };
}

export const createFileHash = (format: BackupFormat, size_bytes: number, hasher: Hasher): FileHash =>
  format === 1 ? hashOfBytes(size_bytes) : hashOfBlockList(hasher);
