/**
 * `restored.json`: the finding that this host's data directory has gone back in time. It is one durable
 * write, from which every later start knows what is still to be done.
 */
import * as z from 'zod';
import type { Damage } from '../../../consensus/index.ts';
import type { Records } from '../../base/host/host.ts';
import { type MemberFile, restore_file } from './member-file.ts';

const schema = z.object({
  /** What revealed it, as a clause about the node. */
  proof: z.string(),
  /** The member that must not vote again. */
  member: z.number().int(),
  generation: z.number().int(),
  /** The boot number may have been used before, so the host starts nothing until it has a new one. */
  needs_boot: z.boolean(),
  /** When it was found, on the boot-time clock of this boot of the kernel. */
  boot_id: z.string(),
  found_ms: z.number(),
});

export type RestoreRecord = z.infer<typeof schema>;

/** @throws Error naming the file if it is not what this code writes */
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
 * The damage that the Raft log must be marked with, unless the host has rejoined or followed a recovery
 * since.
 */
export function damageOf(
  record: RestoreRecord | null,
  file: Pick<MemberFile, 'member' | 'generation'>,
): Pick<Damage, 'file' | 'reason'> | undefined {
  const is_same_member = record?.member === file.member && record.generation === file.generation;
  return is_same_member ? restoreDamage(record.proof) : undefined;
}
