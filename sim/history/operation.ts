/**
 * The operations that a history for the linearizability checker consists of: what a client did to one
 * register (a single read/write value), and when.
 */

/**
 * One operation. All times come from one clock, in any unit. Two operations count as concurrent even if one
 * is called exactly when the other returns.
 *
 * If `return` is null, the outcome is unknown: the operation may take effect at any time after `call`, or
 * never. Operations that have certainly failed are not part of a history.
 */
export interface Operation {
  readonly client: number;
  readonly kind: 'read' | 'write' | 'cas';
  readonly key: string;
  /** The value that a write sets, or that a compare-and-set sets if it finds `expected`. */
  readonly value?: unknown;
  /** The value that a compare-and-set expects. Null means an empty register. */
  readonly expected?: unknown;
  /**
   * For a read, the value (null if the register was empty). For a compare-and-set, whether it succeeded
   * (undefined if that is unknown).
   */
  readonly result?: unknown;
  readonly call: number;
  readonly return: number | null;
}

export type CheckResult =
  { readonly ok: true } | { readonly ok: false; readonly key: string; readonly reason: string };

/** An operation in words, for a person who looks for it in the history. */
export function describeOperation(op: Operation): string {
  const show = (value: unknown): string => JSON.stringify(value ?? null);
  const what =
    op.kind === 'read'
      ? `read of ${show(op.result)}`
      : op.kind === 'write'
        ? `write of ${show(op.value)}`
        : `cas of ${show(op.expected)} to ${show(op.value)}, ${op.result === undefined ? 'unknown' : op.result ? 'done' : 'refused'},`;
  return `${what} by client ${op.client} (called at ${op.call}, returned at ${op.return ?? 'no known time'})`;
}
