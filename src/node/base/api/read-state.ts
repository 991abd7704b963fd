/** How every method that reads begins. */
import type { Member } from '../member-types.ts';
import { read_timeout_ms } from './member-calls.ts';

/**
 * Resolves when this host's replica may be read.
 * @param stale as it is; otherwise with all that was committed before the call
 * @param with_live brings what the nodes reported last, too
 * @returns how old the state may be; null: it is not
 */
export async function readState(
  member: Member,
  stale: boolean,
  with_live = false,
): Promise<{ readonly stale_ms: number | null }> {
  if (stale) return { stale_ms: Math.round(member.env.now_ms() - member.appliedAt()) };
  await member.readBarrier(read_timeout_ms, with_live);
  return { stale_ms: null };
}
