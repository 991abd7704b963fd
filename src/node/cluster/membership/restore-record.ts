/**
 * Reads and writes `restored.json`, which records that this host's data directory was found to be an old
 * copy, as after a restore from a backup. It is written durably in one step, and tells every later start of
 * the agent what remains to be done.
 */
import * as z from 'zod';
import type { Damage } from '../../../consensus/index.ts';
import type { Records } from '../../base/host/host.ts';
import { type MemberFile, restore_file } from './member-file.ts';

const schema = z.object({
  /** What showed that the directory is an old copy, as a clause about the node for use in messages. */
  proof: z.string(),
  /** The member ID that must not vote again. */
  member: z.number().int(),
  generation: z.number().int(),
  /**
   * True while the host needs a new boot number (the cluster's counter of its reboots), because its current
   * one may have been used before. It starts no guests meanwhile.
   */
  needs_boot: z.boolean(),
  /** The kernel's boot ID and the time on its boot-time clock when the restore was detected. */
  boot_id: z.string(),
  found_ms: z.number(),
});

export type RestoreRecord = z.infer<typeof schema>;

/** @throws An error that names the file if its content is invalid. */
export async function readRestoreRecord(records: Records): Promise<RestoreRecord | null> {
  const value = await records.read(restore_file);
  if (value === null) return null;
  const parsed = schema.safeParse(value);
  if (!parsed.success) throw new Error(`${records.pathOf(restore_file)}: ${z.prettifyError(parsed.error)}`);
  return parsed.data;
}

export function writeRestoreRecord(records: Records, record: RestoreRecord): Promise<void> {
  return records.write(restore_file, record);
}

export function restoreDamage(proof: string): Pick<Damage, 'file' | 'reason'> {
  return { file: 'data directory', reason: `it is an old copy, as if restored from a backup (${proof})` };
}

/**
 * Returns the damage with which the Raft log must be marked. Returns undefined if there is no record, or if
 * the host has since rejoined or followed a recovery.
 */
export function damageOf(
  record: RestoreRecord | null,
  file: Pick<MemberFile, 'member' | 'generation'>,
): Pick<Damage, 'file' | 'reason'> | undefined {
  const is_same_member = record?.member === file.member && record.generation === file.generation;
  return is_same_member ? restoreDamage(record.proof) : undefined;
}
