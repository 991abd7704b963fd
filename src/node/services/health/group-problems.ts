/** Lists each problem below the failure that explains it, so that one failure is one problem. Pure. */
import { counted } from '../../../text/quantities.ts';
import type { Finding } from './facts.ts';
import { toProblem } from './find-problems.ts';
import type { GroupedProblem, Health } from './health-types.ts';
import { pastFailureId } from './node-problems.ts';

const past_prefix = pastFailureId('');

function pastFailure(id: string, effects: readonly Finding[]): Finding {
  const name = id.slice(past_prefix.length);
  return {
    id,
    kind: 'instance-failover',
    severity: 'warning',
    subject: { type: 'node', name },
    text: `A failure on node ${name} led to the restart of ${counted(effects.length, 'instance')}.`,
    detail: '',
    next: 'Check that their services have come back.',
    command: 'skein ha history',
    since: effects[0]?.since ?? null,
    alert_after_s: 0,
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
  const roots = new Map(findings.filter(({ causes }) => !causes?.length).map((one) => [one.id, one]));
  const isKnown = (id: string): boolean => roots.has(id) || (with_detail && id.startsWith(past_prefix));
  // Group the findings by their cause. The groups keep the order of their first finding, which is also their
  // worst.
  const groups = Map.groupBy(findings, (one) => one.causes?.find(isKnown) ?? one.id);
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
