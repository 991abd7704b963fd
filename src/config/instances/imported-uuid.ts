/** Ties an imported instance to the opcode that has created it, without any stored record. */

import { createHash } from 'node:crypto';
import type { Job } from '../model.ts';

/**
 * Returns the UUID that this opcode of the job gives its instance, or undefined unless it creates one from
 * `skein_disk_images`. No other opcode arrives at the same UUID, also not in another cluster or after a
 * restore of the configuration, because the job's request ID is part of it.
 */
export function importedUuid({ id, request_id, ops }: Job, at: number): string | undefined {
  const input = ops[at]?.input;
  if (input?.OP_ID !== 'OP_INSTANCE_CREATE' || !Array.isArray(input['skein_disk_images'])) return undefined;
  const hex = createHash('sha256').update(`${id} ${at} ${request_id}`).digest('hex');
  return hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})(.{12}).*/, '$1-$2-4$3-8$4-$5');
}
