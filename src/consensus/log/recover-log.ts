/**
 * Rewrites the configuration in a Raft log to a single voter, offline, after a majority has been lost
 * permanently. This breaks Raft's guarantees, because entries that only the lost voters had are gone. It must
 * therefore run only on an administrator's explicit command.
 *
 * If it is interrupted at any point, the log is either unchanged or fully recovered, and a second call
 * changes nothing. It must never drop or alter an existing entry. Ongaro's thesis has no such operation. The
 * new configuration takes effect because it is the last one in the log (section 4.1).
 */
import {
  configurationOf,
  decodeConfiguration,
  encodeConfiguration,
  membersOf,
} from '../core/configuration.ts';
import type { Configuration, Entry, LogStore, MemberId } from '../types.ts';
import { describeFault } from './set-aside.ts';

/**
 * A recovery raises the term by this much. The lost voters cannot reach such a term among themselves, because
 * an election takes at least a second.
 */
export const term_step = 1_000_000;

/**
 * The plan of a recovery. It is computed once and stored, so that an interrupted recovery can be repeated
 * with the same values.
 */
export interface LogRecovery {
  /** The member that becomes the only voter. */
  readonly self: MemberId;
  /** The index of the new configuration entry. The application's command entry follows it. */
  readonly index: number;
  readonly term: number;
}

/** The configuration in effect in a log, the newest appended one. */
export function configurationIn(found: LogStore['initial']): Configuration {
  const change = found.entries.findLast((entry) => entry.kind === 'config');
  return change === undefined ? found.snapshot.configuration : decodeConfiguration(change.data);
}

/**
 * Plans the recovery of the log that was found on disk.
 * @throws Error when the log is damaged, or `self` is no member of the group
 */
export function planLogRecovery(found: LogStore['initial'], self: MemberId): LogRecovery {
  if (found.fault !== undefined)
    throw new Error(`the Raft log of this member is damaged (${describeFault(found.fault)})`);
  if (!membersOf(configurationIn(found)).includes(self))
    throw new Error(`member ${self} is not in the configuration of its own Raft log`);
  const last = found.entries.at(-1) ?? found.snapshot;
  const newest = Math.max(found.hard_state.term, last.term);
  const term = newest + term_step;
  if (!Number.isSafeInteger(term + term_step))
    throw new RangeError(`term ${newest} is too large to be increased`);
  return { self, index: last.index + 1, term };
}

/**
 * Appends two entries in one synced write: a configuration with `self` as the only voter and all other
 * members as learners, and `command`. Earlier uncommitted entries will thereby be committed, because the lost
 * voters can no longer replace them.
 * @returns false if this recovery has already been applied to the log
 * @throws Error if the log does not match the plan
 */
export async function recoverLogTo(
  log: LogStore,
  { self, index, term }: LogRecovery,
  command: Uint8Array,
): Promise<boolean> {
  const { hard_state, snapshot, entries } = log.initial;
  const last = entries.at(-1) ?? snapshot;
  const there = entries.find((entry) => entry.index === index);
  const compacted = snapshot.index >= index && hard_state.term >= term;
  if (there?.term === term || compacted) return false;
  // The planned term may already be stored without the entries. The term is also written to the segment's
  // header, which can survive a crash that tears the write of the entries.
  if (log.initial.fault !== undefined || last.index !== index - 1 || hard_state.term > term) {
    throw new Error(
      `the log ends at index ${last.index} in term ${hard_state.term}: expected ${index - 1} and no term above ${term}`,
    );
  }
  const members = membersOf(configurationIn(log.initial));
  const configuration = configurationOf(
    [self],
    members.filter((member) => member !== self),
  );
  const added: readonly Entry[] = [
    { index, term, kind: 'config', data: encodeConfiguration(configuration) },
    { index: index + 1, term, kind: 'command', data: command },
  ];
  await log.append({ term, vote: self, commit: hard_state.commit }, added);
  return true;
}
