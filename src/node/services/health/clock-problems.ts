/** Nodes whose wall clock differs from the others'. Pure. */
import { clock_remedy, clocksApart } from '../../../ops/opcodes/verify/verify-clocks.ts';
import { counted } from '../../../text/quantities.ts';
import { type Facts, type Finding, reportOf } from './facts.ts';

function spanText(span_s: number): string {
  if (span_s < 7_200) return counted(Math.round(span_s / 60), 'minute');
  if (span_s < 172_800) return counted(Math.round(span_s / 3_600), 'hour');
  return counted(Math.round(span_s / 86_400), 'day');
}

export function clockProblems(facts: Facts): readonly Finding[] {
  const times = new Map<string, number>();
  for (const node of facts.state.list('nodes')) {
    const report = reportOf(facts, node);
    if (report?.wall_s !== undefined) times.set(node.name, report.wall_s + report.age_ms / 1000);
  }
  return [...clocksApart(times)].map(([name, ahead_s]) => ({
    id: `clock-wrong/${name}`,
    kind: 'clock-wrong',
    severity: 'warning',
    subject: { type: 'node', name },
    text: `The clock of node ${name} is ${spanText(Math.abs(ahead_s))} ${ahead_s > 0 ? 'ahead of' : 'behind'} the other nodes' clocks.`,
    detail: '',
    next: `Correct the time on that host, for example with "${clock_remedy}". Until then it may refuse tokens and logins.`,
    command: null,
    since: null,
    alert_after_s: 60,
  }));
}
