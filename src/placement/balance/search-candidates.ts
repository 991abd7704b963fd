/**
 * The moves that a search has kept so far, because their score is too close to the best to tell them apart.
 */
import type { MoveKind } from '../model/moves.ts';

/** Moves that may be the best one. */
export interface Candidates {
  count: number;
  /** The best move's score is at most this. */
  bound: number;
  /** Added to `bound` when a move is judged; how well two scores can be told apart. */
  margin: number;
  readonly instance: number[];
  readonly kind: MoveKind[];
  readonly target: number[];
  /** Its score is at least this. */
  readonly least: number[];
}

/** Could a move with this score be the best one? */
export function isCandidate(candidates: Candidates, score: number, slack: number): boolean {
  return score - slack <= candidates.bound + candidates.margin;
}

/** Keeps a move that is allowed and {@link isCandidate}. */
export function keepCandidate(
  candidates: Candidates,
  instance: number,
  kind: MoveKind,
  target: number,
  score: number,
  slack: number,
): void {
  if (score + slack < candidates.bound) candidates.bound = score + slack;
  if (candidates.count === 4096) dropBeaten(candidates);
  const at = candidates.count;
  candidates.instance[at] = instance;
  candidates.kind[at] = kind;
  candidates.target[at] = target;
  candidates.least[at] = score - slack;
  candidates.count = at + 1;
}

/** Drops those that were kept when the best was not known yet. */
export function dropBeaten(candidates: Candidates): void {
  const limit = candidates.bound + candidates.margin;
  let kept = 0;
  for (let at = 0; at < candidates.count; at++) {
    if (candidates.least[at]! > limit) continue;
    candidates.instance[kept] = candidates.instance[at]!;
    candidates.kind[kept] = candidates.kind[at]!;
    candidates.target[kept] = candidates.target[at]!;
    candidates.least[kept] = candidates.least[at]!;
    kept += 1;
  }
  candidates.count = kept;
}
