/** The first step of every API method that reads the state: waiting until the local copy is recent enough. */
import type { Member } from '../member-types.ts';
import { read_timeout_ms } from './member-calls.ts';

/**
 * Resolves when this host's copy of the state may be read.
 * @param stale If true, does not wait. Otherwise waits until everything that was committed before the call
 * has been applied.
 * @param with_live Whether to fetch the nodes' latest reports too.
 * @returns How old the state may be, or null if it is current.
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
