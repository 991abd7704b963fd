/**
 * The calls between paired clusters (sites) that carry the files of a transfer. A transfer sends one recovery
 * point, which is a backup of a replicated instance. The calls are allowed only between the transfer's
 * `begin` and `complete` calls.
 */

import * as z from 'zod';
import * as is from '../../../../config/field-schemas.ts';
import { pointId, replicaReport } from '../../../../config/sites/replica.ts';
import { cluster_bytes } from '../../../../drivers/backup-store/transfer/cluster-map.ts';
import { record_bytes } from '../../../../drivers/nbd/block-checksums.ts';
import { max_disks } from './held-files.ts';

const max_piece_bytes = 2 << 20;
/** The limit on offsets in a file. It is slightly above the size of the largest disk, which is 64 TiB. */
const max_file_bytes = 65 * 2 ** 40;
export const max_blocks_per_call = max_piece_bytes / cluster_bytes;

export const transfer = replicaReport.pick({ instance: true, epoch: true }).extend({ id: pointId });
export type Transfer = z.infer<typeof transfer>;

const file = transfer.extend({ name: z.string().max(100) });
const piece = file.extend({ offset: is.count.max(max_file_bytes), length: is.count.max(max_piece_bytes) });
const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);
const disk = transfer.extend({ disk: is.count.max(max_disks - 1) });
const clusters = z.array(is.count.max(max_file_bytes / cluster_bytes)).max(max_blocks_per_call);
const checksums = bytes.refine(
  ({ length }) => length % record_bytes === 0 && length <= max_blocks_per_call * record_bytes,
  `expected at most ${max_blocks_per_call} checksums`,
);

export const file_calls = {
  /**
   * Removes the files of abandoned transfers, and returns the manifest of the point to build on, if one is
   * usable.
   */
  open: {
    params: transfer.extend({ blocks: z.boolean().optional() }),
    result: z.object({
      base: z.nullable(z.string()),
      /**
       * For each disk, the qcow2 cluster number up to which earlier attempts have sent blocks. It is present
       * only if the receiver accepts `blocks`, which older releases do not.
       */
      reached: z.array(is.count).max(max_disks).optional(),
    }),
  },
  /**
   * Asks which of the given blocks the receiver does not have. `bytes` contains the checksum records of the
   * blocks.
   */
  lacking: { params: disk.extend({ bytes: checksums }), result: z.object({ clusters }), bulk: true },
  /**
   * Stores blocks durably, for this attempt and later ones. Runs of zeros in `bytes` are packed
   * (zero-runs.ts).
   */
  hold: { params: disk.extend({ clusters, bytes }), result: z.null(), bulk: true },
  /** Reads a piece of a checksum file of the point that `open` has returned. */
  read: { params: piece, result: z.object({ bytes }), bulk: true },
  /** Writes a piece of a file. Runs of zeros in `bytes` are packed (zero-runs.ts). */
  write: { params: piece.extend({ bytes }), result: z.null(), bulk: true },
  sync: { params: file, result: z.null(), bulk: true },
};
