/** Puts any number of alerts into one message of bounded size. Pure. */

import type { Alert, AlertTarget } from '../../../config/alerts/alert-schemas.ts';
import type { LinkedAlert, Message } from '../../../drivers/notify/types.ts';
import { oneLine, printable } from '../../../text/escape.ts';
import { counted } from '../../../text/quantities.ts';
import { runbookLink } from '../../../text/runbooks.ts';
import { utcTime } from '../../../text/utc-time.ts';
import { runbookOfProblem } from '../problems/find-problems.ts';

export interface Sender {
  readonly cluster: string;
  readonly node: string;
  readonly time: number;
}

/** How many alerts a message describes in full. Further alerts are only counted and named. */
const max_in_full = 10;
const max_named = 10;
const max_in_json = 100;

/** Returns the alerts that have not been sent to a target yet and that are severe enough for it. */
export function owedTo(
  target: Pick<AlertTarget, 'min_severity'>,
  delivered: number,
  alerts: readonly Alert[],
): readonly Alert[] {
  return alerts.filter(
    ({ serial, severity }) =>
      serial > delivered && (severity === 'critical' || target.min_severity === 'warning'),
  );
}

const label = ({ resolved_at, severity }: Alert): string =>
  resolved_at === null ? severity.toUpperCase() : 'RESOLVED';
const firstSentence = (text: string): string => text.split(/\.(?: |$)/)[0] ?? text;

/**
 * Sorts active alerts before resolved ones, critical ones before warnings, and causes (cluster, node) before
 * their effects (instance).
 */
function rank({ resolved_at, severity, subject }: Alert): number {
  const scope = ['cluster', 'node', 'instance'].indexOf(subject.type);
  return (resolved_at === null ? 0 : 100) + (severity === 'critical' ? 0 : 10) + scope;
}

function inFull(alert: LinkedAlert, at: number, all: readonly LinkedAlert[]): string {
  const { text, next, command, runbook, since, resolved_at } = alert;
  const head = `${label(alert)}: ${oneLine(text)}`;
  if (resolved_at !== null) return `${head}\n  Began: ${utcTime(since)}\n  Resolved: ${utcTime(resolved_at)}`;
  // A message names each runbook once, because some receivers take only a few kilobytes.
  const is_first = all.findIndex((other) => other.runbook === runbook) === at;
  return [
    head,
    `Since: ${utcTime(since)}`,
    `Next: ${next}`,
    ...(command === null ? [] : [`Try: ${command}`]),
    ...(runbook && is_first ? [`Runbook: ${runbook}`] : []),
  ].join('\n  ');
}

function inShort(alerts: readonly Alert[]): string {
  const groups = Map.groupBy(alerts, (alert) => `${label(alert)} ${alert.kind}`);
  const lines = [...groups].map(([title, group]) => {
    const names = group.slice(0, max_named).map(({ subject }) => subject.name);
    const more = group.length > max_named ? ` and ${group.length - max_named} more` : '';
    return `  ${title}: ${names.join(', ')}${more}`;
  });
  return [`${counted(alerts.length, 'more alert')}:`, ...lines].join('\n');
}

function others(alerts: readonly Alert[]): string {
  const resolved = alerts.filter(({ resolved_at }) => resolved_at !== null).length;
  const parts = [
    ...(alerts.length > resolved ? [counted(alerts.length - resolved, 'more problem')] : []),
    ...(resolved > 0 ? [`${resolved} resolved`] : []),
  ];
  return parts.length === 0 ? '' : ` (and ${parts.join(', ')})`;
}

const footer = ({ cluster, node }: Sender): string => `Sent by node ${node} of the Skein cluster ${cluster}.`;

/**
 * @param given The alerts, at least one.
 * @param manual_url The URL at which the sending node serves the manual.
 */
export function alertMessage(
  sender: Sender,
  given: readonly Alert[],
  manual_url: string | null = null,
): Message {
  const alerts = given
    .toSorted((a, b) => rank(a) - rank(b))
    .map((alert): LinkedAlert => {
      const runbook = runbookOfProblem(alert);
      return { ...alert, runbook: runbook && runbookLink(runbook, manual_url) };
    });
  const first = alerts[0]!;
  const rest = alerts.slice(max_in_full);
  const paragraphs = [
    ...alerts.slice(0, max_in_full).map(inFull),
    ...(rest.length > 0 ? [inShort(rest)] : []),
  ];
  const subject = `[${sender.cluster}] ${label(first)}: ${firstSentence(first.text)}${others(alerts.slice(1))}`;
  return {
    subject: printable(oneLine(subject)),
    body: printable([...paragraphs, footer(sender)].join('\n\n')),
    alerts,
    fields: {
      ...sender,
      status: first.resolved_at === null ? 'firing' : 'resolved',
      alerts: alerts.slice(0, max_in_json).map(({ serial: _, ...alert }) => ({
        status: alert.resolved_at === null ? 'firing' : 'resolved',
        ...alert,
      })),
      alerts_omitted: Math.max(0, alerts.length - max_in_json),
    },
  };
}

export function testMessage(sender: Sender): Message {
  return {
    subject: `[${sender.cluster}] Test message`,
    body: `This is a test. Alerts will arrive in the same way.\n\n${footer(sender)}`,
    fields: { ...sender, status: 'test', alerts: [], alerts_omitted: 0 },
  };
}
