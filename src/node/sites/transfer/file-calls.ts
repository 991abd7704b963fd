/** The calls that carry the files of a transfer. Each is allowed only between its `begin` and its `complete`. */

import * as z from 'zod';
import * as is from '../../../config/field-schemas.ts';
import { pointId, replicaReport } from '../../../config/sites/replica.ts';

const max_piece_bytes = 2 << 20;
/** The largest disk has 64 TiB. */
const max_file_bytes = 65 * 2 ** 40;

export const transfer = replicaReport.pick({ instance: true, epoch: true }).extend({ id: pointId });
export type Transfer = z.infer<typeof transfer>;

const file = transfer.extend({ name: z.string().max(100) });
const piece = file.extend({ offset: is.count.max(max_file_bytes), length: is.count.max(max_piece_bytes) });
const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);

export const file_calls = {
  /** Removes the files of abandoned transfers, and returns the manifest of the point to build on, if one is usable. */
  open: { params: transfer, result: z.object({ base: z.nullable(z.string()) }) },
  /** Reads a checksum file of that point. */
  read: { params: piece, result: z.object({ bytes }), bulk: true },
  /** The bytes are packed (zero-runs.ts). */
  write: { params: piece.extend({ bytes }), result: z.null(), bulk: true },
  sync: { params: file, result: z.null(), bulk: true },
};
