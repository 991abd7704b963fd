/**
 * An operation as the linearizability search sees it: its condition on the register's value, and the value
 * afterwards.
 */
import type { Operation } from './operation.ts';
import type { Value, Values } from './values.ts';

export interface Step {
  readonly op: Operation;
  /** The value that the register must have, or null if any will do. */
  readonly sees: Value | null;
  /** The value that the register must not have (for a failed compare-and-set), or null. */
  readonly misses: Value | null;
  /** The value that the register has afterwards, or null if it is unchanged. */
  readonly sets: Value | null;
  readonly call: number;
  /** The return time. It is Infinity if the operation may take effect arbitrarily late, or never. */
  readonly end: number;
  /** The step's number among the operations that are open at the same time. */
  slot: number;
  /** Whether this step is included in the counter `sees.seen`. */
  counted: boolean;
  /**
   * The latest time at which the register can still have the value that this step sets, as far as is known.
   */
  gone: number;
}

/**
 * Converts an operation to a step. Returns null if it neither constrains nor changes the register, whatever
 * its outcome.
 */
export function toStep(op: Operation, values: Values): Step | null {
  if (op.return !== null && !(op.return >= op.call)) {
    throw new RangeError(
      `client ${op.client}: ${op.kind} of ${op.key} returns at ${op.return}, called at ${op.call}`,
    );
  }
  const base = {
    op,
    sees: null,
    misses: null,
    sets: null,
    call: op.call,
    slot: -1,
    counted: false,
    gone: Number.POSITIVE_INFINITY,
  };
  const end = op.return ?? Number.POSITIVE_INFINITY;
  switch (op.kind) {
    case 'read':
      return op.return === null ? null : { ...base, sees: values.of(op.result), end };
    case 'write':
      return { ...base, sets: values.of(op.value), end };
    case 'cas': {
      const expected = values.of(op.expected);
      if (op.return !== null && op.result === false) return { ...base, misses: expected, end };
      const sets = values.of(op.value);
      const sure = op.return !== null && op.result === true;
      if (!sure && sets === expected) return null;
      return { ...base, sees: expected, sets, end: sure ? end : Number.POSITIVE_INFINITY };
    }
  }
}

export function canHappen(step: Step, state: Value): boolean {
  return (step.sees === null || step.sees === state) && step.misses !== state;
}

/**
 * Returns whether the step can happen now without changing the value, so that it may as well happen at once.
 */
export function isInert(step: Step, state: Value): boolean {
  return canHappen(step, state) && (step.sets === null || (step.sets === state && step.sees !== null));
}
