/**
 * The part of `cluster verify` that reports if the last byte-by-byte comparison of the two replicas of an
 * instance's mirrored disks found a problem. Pure.
 */
import type { StateView } from '../../../config/api.ts';
import { comparisonProblem } from '../../../config/disks/comparisons.ts';
import type { Instance } from '../../../config/model.ts';
import { type Finding, withReason } from './finding.ts';

export function verifyComparisons(state: StateView, instance: Instance): readonly Finding[] {
  const problem = comparisonProblem(state, instance);
  if (problem === null) return [];
  const { differs, text, remedy } = problem;
  return [
    withReason(differs ? 'replica-out-of-sync' : 'other', [
      differs ? 'ERROR' : 'WARNING',
      'EINSTANCEFAULTYDISK',
      'instance',
      instance.name,
      `${text}. ${remedy}`,
    ]),
  ];
}
