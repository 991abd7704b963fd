/** Presents the catalogue's problems by instance, for `instance why` and the column `problems`. Pure. */
import type { Steps } from '../../base/api/paced.ts';
import { problemSteps } from './find-problems.ts';
import { factsOfLeader, type LeaderView } from './leader-facts.ts';
import type { Finding } from './problem.ts';

/** Finds the problems of the instances by their names, the worst first. */
export function* problemsByInstance(view: LeaderView): Steps<ReadonlyMap<string, readonly Finding[]>> {
  const findings = yield* problemSteps(factsOfLeader(view));
  return Map.groupBy(
    findings.filter(({ subject }) => subject.type === 'instance'),
    ({ subject }) => subject.name,
  );
}
