/**
 * Describes a surviving copy about which no host is asked, for the rule in rule.ts. Its answer comes from a
 * receipt, from a step that has just read it, or from the source of an import.
 */

import {
  type Answer,
  judge,
  type Loss,
  type Permit,
  type Refusal,
  type Survivor,
  witnessesOf,
} from './rule.ts';

export const reportedCopy = (id: string, text: string, defect: Refusal | null = null): Survivor => ({
  id,
  node: '',
  generation: 0,
  text,
  place: { kind: 'reported' },
  defect,
});

/** @param problem What the report has against the loss's survivor, or null if it shows a complete copy. */
export function judgeReport(loss: Loss, problem: string | null): Permit | Refusal {
  const answerOf = ({ id, node }: Survivor): Answer => ({ id, node, generation: 0, owner_epoch: 0, problem });
  return judge(loss, witnessesOf(loss).map(answerOf));
}
