/**
 * Checks the history of reads and writes from `skein lab torture` for consistency. It reads the history file
 * rather than the run's memory, so that anybody can repeat the check on the same data.
 */
import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { type CheckResult, checkHistory, type Operation } from '../../../sim/history/check.ts';
import { operationOf, parseRecord } from '../../../sim/history/jsonl.ts';

export type { CheckResult } from '../../../sim/history/check.ts';
export { formatRecord, type HistoryRecord, type Outcome } from '../../../sim/history/jsonl.ts';

export interface Verdict {
  /** The number of operations that were checked. Operations that certainly had no effect are not counted. */
  readonly operations: number;
  readonly linearizable: CheckResult;
  /**
   * The acknowledged changes that were never applied or were undone, as the last read of their register
   * shows.
   */
  readonly lost: readonly Operation[];
}

/**
 * Reads a history file, and checks it for linearizability and for lost changes. `initial` is the value with
 * which each register starts.
 * @throws HistoryFormatError if the file is malformed, or a file system error if it cannot be read
 */
export async function judgeFile(path: string, initial: unknown): Promise<Verdict> {
  const history: Operation[] = [];
  let line = 0;
  for await (const text of createInterface({
    input: createReadStream(path),
    crlfDelay: Number.POSITIVE_INFINITY,
  })) {
    const op = operationOf(parseRecord(text, ++line));
    if (op !== null) history.push(op);
  }
  return {
    operations: history.length,
    linearizable: checkHistory(history, initial),
    lost: lostChanges(history),
  };
}

const isChange = (op: Operation): boolean =>
  op.return !== null && (op.kind === 'write' || (op.kind === 'cas' && op.result === true));

/**
 * Returns the acknowledged changes that were lost. This check is simpler than the linearizability check, and
 * requires that no value is written twice. A change is lost if the register's final value comes from a change
 * that had returned before this change was called. The linearizability check finds more, but this one counts
 * what an administrator would call data loss.
 */
export function lostChanges(history: readonly Operation[]): readonly Operation[] {
  const last = new Map<string, Operation>();
  for (const op of history) {
    if (
      op.kind === 'read' &&
      op.return !== null &&
      op.call >= (last.get(op.key)?.call ?? Number.NEGATIVE_INFINITY)
    )
      last.set(op.key, op);
  }
  const end_of = new Map<string, number>();
  for (const op of history) {
    // A change with an unknown outcome may have taken effect last, so its end counts as infinitely late.
    if (op.kind !== 'read' && op.value === last.get(op.key)?.result)
      end_of.set(op.key, op.return ?? Number.POSITIVE_INFINITY);
  }
  return history.filter((op) => {
    const read = last.get(op.key);
    if (read === undefined || !isChange(op) || op.return! >= read.call) return false;
    return op.call > (end_of.get(op.key) ?? Number.NEGATIVE_INFINITY);
  });
}
