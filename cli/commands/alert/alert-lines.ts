/**
 * Formats the output of `skein alert list` and `skein alert target list`. A target is a webhook or a mail
 * server that receives alerts.
 */

import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { runbookLink, runbookOf, type Trouble } from '../../../src/text/runbooks.ts';
import { formatTable } from '../../output/table.ts';

type Listing = ApiMethods['alert.list']['result'];

const timeText = (time: number): string => `${new Date(time * 1000).toISOString().slice(0, 19)}Z`;

function table(titles: readonly string[], rows: readonly (readonly string[])[]): readonly string[] {
  const columns = titles.map((title) => ({ title, align: 'left' as const }));
  return formatTable(columns, rows, { headers: true, separator: null });
}

export function targetLines({ targets }: Listing): readonly string[] {
  const rows = targets.map(({ name, kind, format, min_severity, destination }) => [
    name,
    format && format !== 'json' ? format : kind,
    min_severity,
    destination,
  ]);
  return table(['Target', 'Type', 'MinSeverity', 'Destination'], rows);
}

function runbookLines(trouble: Trouble, manual_url: string | null): readonly string[] {
  const runbook = runbookOf(trouble);
  return runbook === null ? [] : [`  Runbook: ${runbookLink(runbook, manual_url)}`];
}

const effectLine = ({ kind, text, command }: Listing['problems'][number]): string =>
  `    - ${kind}: ${text}${command === null ? '' : ` Try: ${command}`}`;

export function problemLines(listing: Listing, manual_url: string | null = null): readonly string[] {
  const problems: NonNullable<Listing['failures']> = listing.failures ?? listing.problems;
  const { raised, failures_omitted: problems_omitted = listing.problems_omitted } = listing;
  if (problems.length === 0) return ['The cluster has no problems.', ''];
  const lines = problems.flatMap(
    ({
      id,
      kind,
      severity,
      since,
      text,
      next,
      command,
      runbook,
      checked_s,
      effects = [],
      effects_omitted,
    }) => [
      `${severity.toUpperCase()} ${kind}${since === null ? '' : ` since ${timeText(since)}`}${raised.includes(id) ? ' (alert raised)' : ''}`,
      `  ${text}${checked_s === undefined ? '' : ` This was checked ${checked_s} s ago.`}`,
      `  ${next}`,
      ...(command === null ? [] : [`  Try: ${command}`]),
      ...runbookLines({ kind, text, runbook }, manual_url),
      ...effects.map(effectLine),
      ...(effects_omitted ? [`    and ${effects_omitted} more`] : []),
      '',
    ],
  );
  return problems_omitted === 0
    ? lines
    : [...lines, `Further problems that are not shown: ${problems_omitted}`, ''];
}

/** No failure proves nothing, because a target is tried only for an alert, and each leader starts afresh. */
function deliveryText({ pending, sent_at, failure }: Listing['targets'][number]): string {
  if (failure !== null)
    return `attempt ${failure.attempts} failed, next in ${failure.retry_in_s} s: ${failure.error}`;
  if (pending > 0) return 'not delivered yet';
  return sent_at === null ? 'not tried yet' : 'last alert delivered';
}

export function deliveryLines({ targets }: Listing): readonly string[] {
  if (targets.length === 0) return ['No alerts are sent. To add a target: skein alert target add --help'];
  const rows = targets.map((target) => [
    target.name,
    String(target.pending),
    target.sent_at === null ? 'never' : timeText(target.sent_at),
    deliveryText(target),
  ]);
  return table(['Target', 'Pending', 'LastSent', 'Delivery'], rows);
}
