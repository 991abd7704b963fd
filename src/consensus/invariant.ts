/**
 * The assertion function of the Raft core. It is always enabled, because a broken invariant must stop the
 * replica before it sends any reply. Do not use it for invalid input that a caller can correct; return an
 * ordinary error for that.
 */

/** A property that Raft's safety rests on does not hold. The only sound reaction is to stop. */
export class InvariantError extends Error {
  constructor(message: string) {
    super(`invariant broken: ${message}`);
    this.name = 'InvariantError';
  }
}

/** @throws InvariantError with the text of `explain` unless `holds`. */
export function invariant(holds: boolean, explain: () => string): asserts holds {
  if (!holds) throw new InvariantError(explain());
}
