/** The questions to the hosts of surviving copies, whose answers the rule in rule.ts needs. */

import { cluster_key } from '../keys.ts';
import { levelHas } from '../levels.ts';
import {
  type Answer,
  judge,
  judgeRecord,
  type Loss,
  type Permit,
  type Refusal,
  type Survivor,
  witnessesOf,
} from './rule.ts';
import type { Reader } from './survivors.ts';

export interface CopyQuestion {
  /** The UUID of the instance, or ''. */
  readonly instance: string;
  readonly copies: readonly Pick<Survivor, 'id' | 'generation' | 'place'>[];
}

/** Returns one question for each node, by the node's UUID. */
function questionsFor(loss: Loss): ReadonlyMap<string, CopyQuestion> {
  const by_node = Map.groupBy(witnessesOf(loss), ({ node }) => node);
  return new Map(
    [...by_node].map(([node, survivors]) => [
      node,
      {
        instance: loss.instance,
        copies: survivors.map(({ id, generation, place }) => ({ id, generation, place })),
      },
    ]),
  );
}

/**
 * Asks one host after the other, until their answers permit the loss or no host is left.
 * @param ask Resolves to null if the host does not answer.
 */
export async function askAndJudge(
  loss: Loss,
  ask: (node: string, question: CopyQuestion) => Promise<readonly Answer[] | null>,
): Promise<Permit | Refusal> {
  const answers: Answer[] = [];
  for (const [node, question] of judgeRecord(loss) === null ? questionsFor(loss) : []) {
    answers.push(...((await ask(node, question)) ?? []));
    if (judge(loss, answers).kind === 'permit') break;
  }
  return judge(loss, answers);
}

/**
 * A host with release 0.3.0 or older does not know the question. During an upgrade, its refusal counts as the
 * answer, because it shows that the host is alive. Returns null for any other error.
 */
export function answersOfOldHost(
  state: Reader,
  node: string,
  { copies }: CopyQuestion,
  error: unknown,
): readonly Answer[] | null {
  const level = state.get('cluster', cluster_key)?.feature_level ?? 1;
  if (Object(error).code !== 'no-method' || levelHas(level, 'a proof that a copy exists')) return null;
  return copies.map(({ id, generation }) => ({ id, node, generation, owner_epoch: 0, problem: null }));
}
