/**
 * Checks linearizability by brute force, directly from its definition. It handles only histories of one key
 * with a few operations, and is used in tests.
 */
import type { Operation } from './operation.ts';

/**
 * Returns whether there is an order of all completed operations, and of some incomplete ones, that agrees
 * with real time and with every result.
 */
export function isLinearizable(history: readonly Operation[], initial: unknown): boolean {
  const place = (left: readonly Operation[], state: unknown): boolean => {
    if (left.every((op) => op.return === null)) return true;
    return left.some((op) => {
      if (left.some((other) => other.return !== null && other.return < op.call)) return false;
      const rest = left.filter((other) => other !== op);
      return outcomes(op, state).some((next) => place(rest, next.state));
    });
  };
  return place(history, initial ?? null);
}

/**
 * Returns the possible values after `op` is applied to `state`. The list is empty if the operation's result
 * is impossible.
 */
function outcomes(op: Operation, state: unknown): readonly { readonly state: unknown }[] {
  if (op.kind === 'read') return op.return === null || (op.result ?? null) === state ? [{ state }] : [];
  if (op.kind === 'write') return [{ state: op.value ?? null }];
  const done = (op.expected ?? null) === state;
  if (op.return !== null && op.result !== undefined && op.result !== done) return [];
  return [{ state: done ? (op.value ?? null) : state }];
}
