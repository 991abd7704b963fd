/**
 * Obtains the permit for deleting a copy on this host (docs/internals/deletion.md). It asks the hosts of the
 * surviving copies, and lets config/copies/rule.ts judge their answers.
 */

import { answersOfOldHost, askAndJudge } from '../../../config/copies/questions.ts';
import { type Loss, type Permit, type Refusal, stillHolds } from '../../../config/copies/rule.ts';
import type { TableReader } from '../../../config/store/table-reader.ts';
import type { Env } from '../../../runtime/env.ts';
import type { AskNode } from '../peer-calls.ts';

export interface PermitDeps {
  readonly env: Pick<Env, 'now_ms'>;
  readonly state: Pick<TableReader, 'get'>;
  readonly ask: AskNode;
}

/** A permit, with the check that must pass at the moment of the deletion. */
export interface HeldPermit {
  readonly kind: 'held';
  readonly permit: Permit;
  holds(): boolean;
}

const answer_timeout_ms = 10_000;
/**
 * A proof expires before its host can be declared down, so a deletion that has waited for its turn cannot
 * take a copy that an administrator has just chosen.
 */
const proof_lifetime_ms = 15_000;

/**
 * @param describe Must read the current state, because it is called again at the moment of the deletion.
 * @param isWanted Whether the caller may still act, for example because its job step is still open.
 */
export async function obtainPermit(
  { env, state, ask }: PermitDeps,
  describe: () => Loss,
  isWanted: () => boolean,
): Promise<HeldPermit | Refusal> {
  const asked_ms = env.now_ms();
  const permit = await askAndJudge(describe(), (node, question) =>
    ask(node, 'copies.observe', question, answer_timeout_ms).catch((error: unknown) =>
      answersOfOldHost(state, node, question, error),
    ),
  );
  if (permit.kind === 'refusal') return permit;
  const isFresh = (): boolean => permit.proofs.length === 0 || env.now_ms() - asked_ms < proof_lifetime_ms;
  return { kind: 'held', permit, holds: () => isWanted() && isFresh() && stillHolds(permit, describe()) };
}
