/** Presents the catalogue's problems by instance, for `instance why` and the column `problems`. Pure. */
import { findProblems } from './find-problems.ts';
import { factsOfLeader, type LeaderView } from './leader-facts.ts';
import type { Finding } from './problem.ts';

/**
 * Returns a function that gives an instance's problems, the worst first. Its first call finds all of them.
 */
export function problemsByInstance(view: () => LeaderView): (instance_name: string) => readonly Finding[] {
  let found: ReadonlyMap<string, readonly Finding[]> | undefined;
  return (name) => {
    found ??= Map.groupBy(
      findProblems(factsOfLeader(view())).filter(({ subject }) => subject.type === 'instance'),
      ({ subject }) => subject.name,
    );
    return found.get(name) ?? [];
  };
}
