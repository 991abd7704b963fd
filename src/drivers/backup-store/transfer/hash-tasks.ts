/** The hashing of one file, which is the same in the main thread and in another one. */

import { createHash } from 'node:crypto';
import { recordsOf } from '../../nbd/block-checksums.ts';

export type HashTask =
  | { readonly kind: 'update'; readonly bytes: Uint8Array }
  | { readonly kind: 'digest' }
  | { readonly kind: 'blocks'; readonly bytes: Uint8Array; readonly offset: number };

/**
 * The answer is empty for `update`, the sum of all updates for `digest`, and the checksums' records for
 * `blocks`.
 */
export function createTaskRunner(): (task: HashTask) => Uint8Array {
  const hash = createHash('sha256');
  return (task) => {
    switch (task.kind) {
      case 'update':
        hash.update(task.bytes);
        return new Uint8Array();
      case 'digest':
        return hash.digest();
      case 'blocks':
        return recordsOf(task.bytes, task.offset);
    }
  };
}
