/**
 * Reports the mirrored disks whose two replicas were found to differ, or could not be compared.
 */
import { disksOf } from '../../../../../config/copies/survivors.ts';
import { comparisonProblem } from '../../../../../config/disks/comparisons.ts';
import { nodesInSync } from '../../../../../config/ha/protected.ts';
import { aboutInstance, type Facts } from '../../facts.ts';
import { defineProblems, type Found, sentence } from '../../problem.ts';

function find({ state }: Facts): readonly Found<'replicas-differ'>[] {
  const uuids = state
    .list('replica_comparisons')
    .filter(({ differs_at, error }) => differs_at !== null || error !== null)
    .flatMap(({ disk }) => state.get('disks', disk)?.instance ?? []);
  return [...new Set(uuids)].flatMap((uuid): readonly Found<'replicas-differ'>[] => {
    const instance = state.get('instances', uuid);
    const problem = instance && comparisonProblem(state, instance);
    if (!instance || !problem) return [];
    return [
      {
        ...aboutInstance(instance),
        kind: 'replicas-differ',
        severity: problem.differs ? 'critical' : 'warning',
        text: `The replicas of ${instance.name} ${problem.differs ? 'differ, so one of them is damaged' : 'could not be compared'}.`,
        detail: sentence('Result', problem.text),
        next: problem.remedy,
        verify: [
          {
            what: `${problem.text}. ${problem.remedy}`,
            has_remedy: true,
            reason: problem.differs ? 'replica-out-of-sync' : 'other',
          },
        ],
        // Replicas that are kept apart cannot be compared again.
        command: `skein instance ${nodesInSync(disksOf(state, instance))?.size === 1 ? 'why' : 'verify-disks'} ${instance.name}`,
      },
    ];
  });
}

export const entry = defineProblems({
  kinds: {
    'replicas-differ': {
      meaning:
        "The last comparison of an instance's replicas has found a difference. It is a warning if one could not be read.",
      remedy: 'Keep the good replica, and replace the other.',
      severity: 'critical',
      alert_after_s: 0,
      code: 'EINSTANCEFAULTYDISK',
      runbook: 'mirror-out-of-sync',
    },
  },
  find,
});
