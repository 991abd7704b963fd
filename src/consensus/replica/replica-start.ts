/**
 * Checks at start-up that the Raft log and the state machine's image (its state as saved on disk) fit
 * together, and decides what to do if a crash has left one ahead of the other.
 */
import { decodeConfiguration } from '../core/configuration.ts';
import type { CoreInitial } from '../core/core-api.ts';
import { describeFault } from '../log/set-aside.ts';
import type { LogStore, SnapshotMeta } from '../types.ts';

export type StartState =
  | {
      readonly type: 'start';
      readonly initial: CoreInitial;
      /** The index and term that the state machine has reached, with the configuration in effect there. */
      readonly applied: SnapshotMeta;
      /** The log store must first be reset to `initial.snapshot`. */
      readonly reset: boolean;
    }
  | { readonly type: 'unfit'; readonly reason: string };

/**
 * Compares the log with the state machine's image (`durable`). There are three cases:
 *
 * - The image ends before the log begins. Entries that were once applied are then missing, which cannot be
 *   repaired here.
 * - The image ends within the log. This is the usual case, and the later entries are applied again.
 * - The image ends after the log, or contradicts it. Applied entries are always durable in the log first, so
 *   this happens only if a crash interrupted the installation of a snapshot, after the image was replaced and
 *   before the log was. The image holds committed entries, and any conflicting entries of the log were never
 *   committed. The log is therefore reset to the image.
 */
export function startState(found: LogStore['initial'], durable: SnapshotMeta): StartState {
  const { hard_state, snapshot, entries } = found;
  const fault = found.fault === undefined ? {} : { fault: describeFault(found.fault) };
  if (durable.index < snapshot.index) {
    const reason =
      `the state image ends at index ${durable.index}, but the Raft log begins after ${snapshot.index}: ` +
      'the image is older than the log, as after restoring one of them from a backup; ' +
      'remove this member from the cluster and join it again';
    return { type: 'unfit', reason };
  }
  const last_index = entries.at(-1)?.index ?? snapshot.index;
  const term_in_log =
    durable.index === snapshot.index ? snapshot.term : entries[durable.index - snapshot.index - 1]?.term;
  if (durable.index > last_index || term_in_log !== durable.term) {
    const term = Math.max(hard_state.term, durable.term);
    const vote = term === hard_state.term ? hard_state.vote : 0;
    const reset_state = { term, vote, commit: durable.index };
    const initial = {
      hard_state: reset_state,
      snapshot: durable,
      entries: [],
      applied: durable.index,
      ...fault,
    };
    return { type: 'start', initial, applied: durable, reset: true };
  }
  const change = entries.findLast((entry) => entry.kind === 'config' && entry.index <= durable.index);
  const configuration = change === undefined ? snapshot.configuration : decodeConfiguration(change.data);
  const initial = { hard_state, snapshot, entries, applied: durable.index, ...fault };
  return { type: 'start', initial, applied: { ...durable, configuration }, reset: false };
}
