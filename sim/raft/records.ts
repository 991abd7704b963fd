/**
 * Converts a run's history to the record format of docs/internals/testing.md, for other checkers. It includes
 * only registers, because the format has no lists. The records say no more than the clients knew: an
 * operation with an unknown outcome has no return time, and its client continues under a new number.
 */
import type { HistoryRecord } from '../history/jsonl.ts';
import type { Op } from './history.ts';

const kinds = { get: 'read', put: 'write', cas: 'cas' } as const;
const outcomes = { ok: 'ok', failed: 'fail', unknown: 'unknown' } as const;

/**
 * Returns the records in the order in which their operations ended. Those still in progress at the end of the
 * run come last.
 */
export function recordsOf(ops: readonly Op[]): readonly HistoryRecord[] {
  const client_of = numbered(ops);
  const known = (op: Op) => (op.return === 0 ? Number.POSITIVE_INFINITY : op.return);
  return ops
    .flatMap((op) =>
      op.type === 'append' || op.key.startsWith('list') ? [] : [{ op, kind: kinds[op.type] }],
    )
    .sort((a, b) => known(a.op) - known(b.op) || a.op.id - b.op.id)
    .map(({ op, kind }) => {
      const { key, value, expected, result, call, outcome } = op;
      return {
        client: client_of.get(op)!,
        op: kind,
        key,
        ...(kind === 'read' ? {} : { value }),
        ...(kind === 'cas' ? { expected } : {}),
        ...(kind !== 'write' && outcome === 'ok' ? { result } : {}),
        call_us: call,
        return_us: outcome === 'unknown' ? null : op.return,
        outcome: outcomes[outcome],
      };
    });
}

/**
 * Assigns each operation a client number. After an unknown outcome, a client gets a new number, because that
 * operation may still be in progress and each client may have only one at a time.
 */
function numbered(ops: readonly Op[]): ReadonlyMap<Op, number> {
  let next = 1 + Math.max(0, ...ops.map(({ client }) => client));
  const now = new Map<number, number>();
  return new Map(
    ops.map((op) => {
      const client = now.get(op.client) ?? op.client;
      if (op.outcome === 'unknown') now.set(op.client, next++);
      return [op, client];
    }),
  );
}
