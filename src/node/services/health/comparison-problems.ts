/**
 * Reports the mirrored disks whose two replicas were found to differ, or could not be compared. This file
 * does no I/O.
 */
import { disksOf } from '../../../config/copies/survivors.ts';
import { comparisonProblem } from '../../../config/disks/comparisons.ts';
import { nodesInSync } from '../../../config/ha/protected.ts';
import { type Facts, type Finding, sentence } from './facts.ts';
import { aboutInstance } from './instance-problems.ts';

export function comparisonProblems({ state }: Facts): readonly Finding[] {
  const uuids = state
    .list('replica_comparisons')
    .filter(({ differs_at, error }) => differs_at !== null || error !== null)
    .flatMap(({ disk }) => state.get('disks', disk)?.instance ?? []);
  return [...new Set(uuids)].flatMap((uuid): readonly Finding[] => {
    const instance = state.get('instances', uuid);
    const problem = instance && comparisonProblem(state, instance);
    if (!instance || !problem) return [];
    return [
      {
        ...aboutInstance(instance),
        id: `replicas-differ/${instance.name}`,
        kind: 'replicas-differ',
        severity: problem.differs ? 'critical' : 'warning',
        text: `The replicas of ${instance.name} ${problem.differs ? 'differ, so one of them is damaged' : 'could not be compared'}.`,
        detail: sentence('Result', problem.text),
        next: problem.remedy,
        // Replicas that are kept apart cannot be compared again.
        command: `skein instance ${nodesInSync(disksOf(state, instance))?.size === 1 ? 'why' : 'verify-disks'} ${instance.name}`,
        since: null,
        alert_after_s: 0,
      },
    ];
  });
}
