/** Nodes whose wall clock differs from the others'. */
import { clock_skew_s, clocksApart } from '../../../../../ops/clocks-apart.ts';
import { counted } from '../../../../../text/quantities.ts';
import { type Facts, lacksReport, reportOf } from '../../facts.ts';
import { defineProblems, type Found, usual_delay_s } from '../../problem.ts';

function spanText(span_s: number): string {
  if (span_s < 7_200) return counted(Math.round(span_s / 60), 'minute');
  if (span_s < 172_800) return counted(Math.round(span_s / 3_600), 'hour');
  return counted(Math.round(span_s / 86_400), 'day');
}

function find(facts: Facts): readonly Found<'clock-wrong'>[] {
  const times = new Map<string, number>();
  for (const node of facts.state.list('nodes')) {
    const report = reportOf(facts, node);
    if (report?.wall_s !== undefined) times.set(node.name, report.wall_s + report.age_ms / 1000);
  }
  return [...clocksApart(times)].map(([name, ahead_s]) => ({
    kind: 'clock-wrong',
    subject: { type: 'node', name },
    text: `The clock of node ${name} is ${spanText(Math.abs(ahead_s))} ${ahead_s > 0 ? 'ahead of' : 'behind'} the other nodes' clocks.`,
    verify: [{ what: `clock is off by ${Math.round(Math.abs(ahead_s))} s (maximum: ${clock_skew_s} s)` }],
    next: `Correct the time on that host, for example with "timedatectl set-ntp true". Until then it may refuse tokens and logins.`,
  }));
}

export const entry = defineProblems({
  kinds: {
    'clock-wrong': {
      meaning: `A host's [clock](clocks.md) differs from the others' by more than ${clock_skew_s} s.`,
      remedy: 'Turn on NTP.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ENODETIME',
      verify_as: 'ERROR',
    },
  },
  find,
  isUndecided: lacksReport,
});
