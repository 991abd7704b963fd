/**
 * Tracks the candidates in the search for the best balancing move: the moves whose approximate score is too
 * close to the best to rule them out.
 */
import type { MoveKind } from '../model/moves.ts';

/** The moves that could be the best one, stored as parallel arrays of `count` entries. */
export interface Candidates {
  count: number;
  /** The best move's score is at most this. */
  bound: number;
  /** The rounding tolerance of scores, which is added to `bound` when a move is compared with it. */
  margin: number;
  readonly instance: number[];
  readonly kind: MoveKind[];
  readonly target: number[];
  /** A lower bound for the score of each move. */
  readonly least: number[];
}

/** Whether a move with this score could be the best one. `slack` is the possible error of the score. */
export function isCandidate(candidates: Candidates, score: number, slack: number): boolean {
  return score - slack <= candidates.bound + candidates.margin;
}

/**
 * Adds a move to the candidates. The caller has checked that it is allowed and passes {@link isCandidate}.
 */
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

/**
 * Removes the candidates that can no longer be the best, because a better move has been found since they were
 * added.
 */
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
