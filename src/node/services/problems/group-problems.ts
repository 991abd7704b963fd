/** Lists each problem below the failure that explains it, so that one failure is one problem. Pure. */
import { counted } from '../../../text/quantities.ts';
import type { GroupedProblem, Health } from '../health/health-types.ts';
import { complete, toProblem } from './find-problems.ts';
import { pastFailureId } from './ids.ts';
import type { Finding } from './problem.ts';

const past_prefix = pastFailureId('');

function pastFailure(id: string, effects: readonly Finding[]): Finding {
  const name = id.slice(past_prefix.length);
  return complete({
    id,
    kind: effects[0]?.kind ?? 'instance-failover',
    subject: { type: 'node', name },
    text: `A failure on node ${name} led to the restart of ${counted(effects.length, 'instance')}.`,
    next: 'Check that their services have come back.',
    command: 'skein ha history',
    since: effects[0]?.since ?? null,
  });
}

/**
 * Returns a function that follows the causes of a finding to the first failure, and returns the ID of that.
 * @param with_past Whether a node's failure that is over counts as a cause.
 */
export function rootCauses(findings: readonly Finding[], with_past: boolean): (finding: Finding) => string {
  const by_id = new Map(findings.map((one) => [one.id, one]));
  const isKnown = (id: string): boolean => by_id.has(id) || (with_past && id.startsWith(past_prefix));
  return ({ id }) => {
    const chain = [id];
    for (;;) {
      const last = chain.at(-1)!;
      const cause = by_id.get(last)?.causes?.find((other) => other !== last && isKnown(other));
      if (cause === undefined) return last;
      // Problems that name each other still form one group.
      if (chain.includes(cause)) return chain.slice(chain.indexOf(cause)).sort()[0]!;
      chain.push(cause);
    }
  };
}

/**
 * @param findings The findings that the reader may see, the worst first.
 * @param with_detail Whether the reader may learn about every node and instance.
 * @param most The maximum number of problems, and also of the effects of all of them together.
 */
export function groupProblems(
  findings: readonly Finding[],
  with_detail: boolean,
  most: number,
): Pick<Health, 'failures' | 'failures_omitted'> {
  // Group the findings by their cause. The groups keep the order of their first finding, which is also their
  // worst.
  const groups = Map.groupBy(findings, rootCauses(findings, with_detail));
  let effects_left = most;
  const failures = [...groups].slice(0, most).map(([id, members]): GroupedProblem => {
    const [worst] = members as [Finding];
    if (members.length === 1) return toProblem(worst, with_detail);
    const cause = members.find((one) => one.id === id) ?? pastFailure(id, members);
    const effects = members.filter((one) => one !== cause);
    const shown = effects.slice(0, effects_left);
    effects_left -= shown.length;
    return {
      ...toProblem(cause, with_detail),
      severity: worst.severity,
      effects: shown.map((one) => toProblem(one, with_detail)),
      ...(shown.length < effects.length && { effects_omitted: effects.length - shown.length }),
    };
  });
  return { failures, failures_omitted: groups.size - failures.length };
}
