/**
 * Tracks the facts that a surviving host must report before a cluster recovery: the last entry of its Raft
 * log with its time, and since when each other member has been unreachable. It only observes, and changes
 * nothing.
 */
import { tryDecodeCommand } from '../../../config/store/codec.ts';
import type { DiskLogStore } from '../../../consensus/index.ts';
import type { Entry } from '../../../consensus/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

export interface LastEntry {
  readonly index: number;
  readonly term: number;
  /**
   * The Unix time in seconds of the last command, on its proposer's clock. Null if the Raft log contains no
   * command.
   */
  readonly time: number | null;
}

/** Wraps the Raft log, so that `last` can return where it currently ends. */
export function watchLog(log: DiskLogStore): { readonly log: DiskLogStore; last(): LastEntry } {
  const { initial } = log;
  let end: { readonly index: number; readonly term: number } = initial.entries.at(-1) ?? initial.snapshot;
  let command = lastCommand(initial.entries);
  const watched: DiskLogStore = {
    initial,
    async append(hard_state, entries) {
      await log.append(hard_state, entries);
      end = entries.at(-1) ?? end;
      command = lastCommand(entries) ?? command;
    },
    compact: (meta, keep_entries) => log.compact(meta, keep_entries),
    async reset(meta, hard_state) {
      await log.reset(meta, hard_state);
      end = meta;
      command = null;
    },
    underPressure: () => log.underPressure(),
    close: () => log.close(),
  };
  return { log: watched, last: () => ({ index: end.index, term: end.term, time: timeOf(command) }) };
}

function lastCommand(entries: readonly Entry[]): Entry | null {
  return entries.findLast((entry) => entry.kind === 'command') ?? null;
}

function timeOf(entry: Entry | null): number | null {
  if (entry === null) return null;
  const decoded = tryDecodeCommand(entry.data);
  return decoded.ok ? decoded.command.time : null;
}

/**
 * Returns a function that gives the Unix time in seconds at which a member was disconnected. It gives null if
 * the member is connected, or has not been connected since this call.
 */
export function watchSilence(
  mesh: Pick<Mesh, 'onPeer'>,
  wall_s: () => number,
): (member: number) => number | null {
  const since = new Map<number, number>();
  mesh.onPeer((member, up) => {
    if (up) since.delete(member);
    else since.set(member, wall_s());
  });
  return (member) => since.get(member) ?? null;
}
