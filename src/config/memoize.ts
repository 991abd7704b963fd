/**
 * A cache for values that are computed from immutable objects, such as those of the state. A cached value
 * stays valid as long as its inputs are the same objects.
 */

export interface Kept<T> {
  readonly made_of: readonly unknown[];
  readonly value: T;
}

/** Whether two lists have the very same objects, in the same order. */
export function sameParts(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a === b || (a.length === b.length && a.every((part, at) => part === b[at]));
}

/**
 * Returns `before` if it was computed from the same inputs, and otherwise calls `make` for a new value.
 * @param made_of All inputs that `make` reads.
 */
export function keep<T>(before: Kept<T> | undefined, made_of: readonly unknown[], make: () => T): Kept<T> {
  return before !== undefined && sameParts(before.made_of, made_of) ? before : { made_of, value: make() };
}
