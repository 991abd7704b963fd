/**
 * Orders candidates by scores that were computed with a fast, approximate method.
 *
 * Scores that differ by less than the rounding error are recomputed exactly as Ganeti's htools compute them,
 * so that the same node is chosen among equally good ones. On an exact tie, the last candidate wins.
 * Approximate scores that are equal to the last bit come from identical nodes, so one exact computation can
 * serve for all of them.
 */

const tolerance = 1e-10;
/**
 * The maximum number of near ties that are recomputed exactly. If there are more, only the last ones are
 * considered.
 */
const max_exact = 500;

/**
 * Yields the indexes in ascending order of score. Among equal scores, the last index comes first.
 * @param exactAt Computes the exact score for an index.
 * @param one_for_all Whether candidates with identical approximate scores share one exact computation.
 */
export function* ascending(
  scores: ArrayLike<number>,
  exactAt: (index: number) => number,
  one_for_all = true,
): Generator<number, void, undefined> {
  const first = nearestToLeast(scores);
  yield* inExactOrder(scores, first, exactAt, one_for_all);
  if (first.length === scores.length) return;
  const taken = new Set(first);
  const rest = Array.from({ length: scores.length }, (_, index) => index)
    .filter((index) => !taken.has(index))
    .sort((a, b) => scores[a]! - scores[b]! || a - b);
  for (let at = 0; at < rest.length;) {
    const least = scores[rest[at]!]!;
    let end = at + 1;
    while (end < rest.length && isNear(least, scores[rest[end]!]!)) end += 1;
    const run = rest.slice(at, end).sort((a, b) => a - b);
    yield* inExactOrder(scores, run, exactAt, one_for_all);
    at = end;
  }
}

/** Returns the index of the lowest score, and the last one on a tie. Returns -1 if there are no scores. */
export function leastIndex(scores: ArrayLike<number>, exactAt: (index: number) => number): number {
  return ascending(scores, exactAt).next().value ?? -1;
}

function isNear(least: number, score: number): boolean {
  return score - least <= tolerance * (1 + Math.abs(least));
}

/**
 * Returns the indexes of the scores that are close to the lowest one, in ascending order. If every score is
 * NaN, it returns all indexes.
 */
function nearestToLeast(scores: ArrayLike<number>): readonly number[] {
  let least = Number.NaN;
  for (let index = 0; index < scores.length; index++) if (!(least <= scores[index]!)) least = scores[index]!;
  const near: number[] = [];
  for (let index = 0; index < scores.length; index++) {
    if (Number.isNaN(least) || isNear(least, scores[index]!)) near.push(index);
  }
  return near;
}

/**
 * Sorts near ties by their exact scores.
 * @param run The indexes of scores that are close to each other, in ascending order.
 */
function inExactOrder(
  scores: ArrayLike<number>,
  run: readonly number[],
  exactAt: (index: number) => number,
  one_for_all: boolean,
): readonly number[] {
  if (run.length < 2) return run;
  const descending = run.toReversed();
  const keyOf = (index: number): number => (one_for_all ? scores[index]! : index);
  const last_of = new Map<number, number>();
  for (const index of run) last_of.set(keyOf(index), index);
  if (last_of.size === 1) return descending;
  const exact = new Map<number, number>();
  for (const [key, index] of [...last_of].slice(-max_exact)) exact.set(key, exactAt(index));
  const exactOf = (index: number): number => exact.get(keyOf(index)) ?? Number.POSITIVE_INFINITY;
  return descending.sort((a, b) => exactOf(a) - exactOf(b) || b - a);
}
