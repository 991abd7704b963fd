/** Puts any number of alerts into one message of bounded size. Pure. */

import type { Alert, AlertTarget } from '../../../config/alerts/alert-schemas.ts';
import type { LinkedAlert, Message } from '../../../drivers/notify/types.ts';
import { oneLine, printable } from '../../../text/escape.ts';
import { counted } from '../../../text/quantities.ts';
import { runbookLink, runbookOf } from '../../../text/runbooks.ts';

export interface Sender {
  readonly cluster: string;
  readonly node: string;
  readonly time: number;
}

/** Further alerts are only counted and named. */
const most_in_full = 10;
const most_named = 10;
const most_in_json = 100;

/** The alerts that a target has not been told of and wants to hear of. */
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

const timeText = (time: number): string =>
  `${new Date(time * 1000).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
const label = ({ resolved_at, severity }: Alert): string =>
  resolved_at === null ? severity.toUpperCase() : 'RESOLVED';
const firstSentence = (text: string): string => text.split(/\.(?: |$)/)[0] ?? text;

/** Active before resolved, critical before warnings, and causes before their effects. */
function rank({ resolved_at, severity, subject }: Alert): number {
  const scope = ['cluster', 'node', 'instance'].indexOf(subject.type);
  return (resolved_at === null ? 0 : 100) + (severity === 'critical' ? 0 : 10) + scope;
}

function inFull(alert: LinkedAlert, at: number, all: readonly LinkedAlert[]): string {
  const { text, next, command, runbook, since, resolved_at } = alert;
  const head = `${label(alert)}: ${oneLine(text)}`;
  if (resolved_at !== null)
    return `${head}\n  Began: ${timeText(since)}\n  Resolved: ${timeText(resolved_at)}`;
  // A message names each runbook once, because some receivers take only a few kilobytes.
  const is_first = all.findIndex((other) => other.runbook === runbook) === at;
  return [
    head,
    `Since: ${timeText(since)}`,
    `Next: ${next}`,
    ...(command === null ? [] : [`Try: ${command}`]),
    ...(runbook && is_first ? [`Runbook: ${runbook}`] : []),
  ].join('\n  ');
}

function inShort(alerts: readonly Alert[]): string {
  const groups = Map.groupBy(alerts, (alert) => `${label(alert)} ${alert.kind}`);
  const lines = [...groups].map(([title, group]) => {
    const names = group.slice(0, most_named).map(({ subject }) => subject.name);
    const more = group.length > most_named ? ` and ${group.length - most_named} more` : '';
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
 * @param given at least one alert
 * @param manual_url where the sender serves the manual
 */
export function alertMessage(
  sender: Sender,
  given: readonly Alert[],
  manual_url: string | null = null,
): Message {
  const alerts = given
    .toSorted((a, b) => rank(a) - rank(b))
    .map((alert): LinkedAlert => {
      const runbook = runbookOf(alert);
      return { ...alert, runbook: runbook && runbookLink(runbook, manual_url) };
    });
  const first = alerts[0]!;
  const rest = alerts.slice(most_in_full);
  const paragraphs = [
    ...alerts.slice(0, most_in_full).map(inFull),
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
      alerts: alerts.slice(0, most_in_json).map(({ serial: _, ...alert }) => ({
        status: alert.resolved_at === null ? 'firing' : 'resolved',
        ...alert,
      })),
      alerts_omitted: Math.max(0, alerts.length - most_in_json),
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
