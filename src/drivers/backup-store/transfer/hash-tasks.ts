/** The hashing tasks for one file. The same code runs them in the main thread and in a worker thread. */

import { createHash } from 'node:crypto';
import { recordsOf } from '../../nbd/block-checksums.ts';

export type HashTask =
  | { readonly kind: 'update'; readonly bytes: Uint8Array }
  | { readonly kind: 'digest' }
  | {
      readonly kind: 'blocks';
      readonly pieces: readonly { readonly bytes: Uint8Array; readonly offset: number }[];
    };

/**
 * Returns a function that runs the tasks. Its result is empty for `update`, the SHA-256 of all updates for
 * `digest`, and the records of the blocks' checksums for `blocks`.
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
        // The copy has its own memory. A pooled buffer would be sent to the main thread with its whole pool.
        return new Uint8Array(
          Buffer.concat(task.pieces.map(({ bytes, offset }) => recordsOf(bytes, offset))),
        );
    }
  };
}
