/**
 * What is worked out from objects that never change in place, as the state's, holds for as long as they are
 * the same objects.
 */

export interface Kept<T> {
  readonly made_of: readonly unknown[];
  readonly value: T;
}

/** Whether two lists have the very same objects, in the same order. */
export function sameParts(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a === b || (a.length === b.length && a.every((part, at) => part === b[at]));
}

/** `before` if it was made of the same. @param made_of all that `make` reads */
export function keep<T>(before: Kept<T> | undefined, made_of: readonly unknown[], make: () => T): Kept<T> {
  return before !== undefined && sameParts(before.made_of, made_of) ? before : { made_of, value: make() };
}
