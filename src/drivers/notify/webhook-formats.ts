/**
 * Formats a notification as the HTTP request that each kind of webhook receiver expects. This module does no
 * I/O.
 */
import type { WebhookFormat } from '../../config/alerts/alert-schemas.ts';
import type { LinkedAlert, Message } from './types.ts';

export interface Post {
  readonly url: URL;
  readonly type: string;
  readonly body: string;
}

/** ntfy turns a message of 4,096 bytes or more into an attachment. */
const ntfy_bytes = 4_000;
/** Teams refuses a message of more than 28 kB, and the card's markup counts too. */
const teams_bytes = 9_000;
/**
 * Alertmanager resolves an alert that is not repeated within this time. Skein repeats each alert every
 * minute.
 */
const alert_lifetime_s = 300;

const json = (url: URL, value: unknown): Post => ({
  url,
  type: 'application/json',
  body: JSON.stringify(value),
});

function shortened(text: string, max_bytes: number): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(max_bytes));
  return read === text.length ? text : `${text.slice(0, read)}…\n\nFor the rest, run: skein alert list`;
}

function moodOf({ alerts = [] }: Message): 'critical' | 'warning' | 'good' {
  const active = alerts.filter(({ resolved_at }) => resolved_at === null);
  if (active.length === 0) return 'good';
  return active.some(({ severity }) => severity === 'critical') ? 'critical' : 'warning';
}

/** Chat services read `text`, and other receivers read the remaining fields. */
function plainJson(url: URL, { subject, body, fields }: Message): Post {
  // Slack takes these three characters for markup, such as `<!channel>`.
  const text = `${subject}\n\n${body}`
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;');
  return json(url, { text, title: subject, ...fields });
}

/**
 * Returns one line of a Teams card. It uses a TextRun, because a TextBlock would be interpreted as Markdown.
 */
const cardLine = (text: string, spacing: string, style: object = {}): object => ({
  type: 'RichTextBlock',
  spacing,
  inlines: [{ type: 'TextRun', text, ...style }],
});

function teams(url: URL, message: Message): Post {
  const color = { critical: 'attention', warning: 'warning', good: 'good' }[moodOf(message)];
  const lines = shortened(message.body, teams_bytes)
    .split('\n\n')
    .flatMap((paragraph) =>
      paragraph.split('\n').map((line, at) => cardLine(line.trim(), at === 0 ? 'medium' : 'none')),
    );
  // The text of a card has no links, so each runbook gets a button. Teams shows at most six.
  const links = (message.alerts ?? []).flatMap(({ runbook, resolved_at }) =>
    resolved_at === null && runbook?.startsWith('http') ? [runbook] : [],
  );
  const actions = [...new Set(links)].slice(0, 6).map((link) => ({
    type: 'Action.OpenUrl',
    title: `Runbook: ${link.replace(/^.*\/|\.html$/g, '')}`,
    url: link,
  }));
  const content = {
    type: 'AdaptiveCard',
    version: '1.2',
    msteams: { width: 'Full' },
    body: [cardLine(message.subject, 'none', { weight: 'bolder', size: 'medium', color }), ...lines],
    ...(actions.length > 0 && { actions }),
  };
  const attachment = { contentType: 'application/vnd.microsoft.card.adaptive', contentUrl: null, content };
  return json(url, { type: 'message', attachments: [attachment] });
}

/**
 * Formats a message for ntfy. The title goes into the query, because a header cannot carry all characters.
 * Parameters that the user has put into the URL take precedence.
 */
function ntfy(topic: URL, message: Message): Post {
  const style = {
    critical: { priority: '5', tags: 'rotating_light' },
    warning: { priority: '4', tags: 'warning' },
    good: { priority: '3', tags: 'white_check_mark' },
  }[moodOf(message)];
  const url = new URL(topic);
  for (const [name, value] of Object.entries({ title: message.subject.slice(0, 250), ...style }))
    if (!url.searchParams.has(name)) url.searchParams.set(name, value);
  return { url, type: 'text/plain; charset=utf-8', body: shortened(message.body, ntfy_bytes) };
}

const isoTime = (time: number): string => new Date(time * 1000).toISOString();

function labeledAlert(alert: LinkedAlert, cluster: unknown, now: number): object {
  const { id, kind, severity, subject, text, next, command, runbook, since, resolved_at } = alert;
  const end = resolved_at ?? now + alert_lifetime_s;
  return {
    // The labels identify the alert, so they must not name the node that sends it.
    labels: { alertname: kind, severity, id, [subject.type]: subject.name, cluster, service: 'skein' },
    annotations: {
      summary: text,
      description: next,
      ...(command !== null && { command }),
      ...(runbook && { runbook_url: runbook }),
    },
    // Two leaders' clocks may differ, and Alertmanager refuses an alert that ends before it starts.
    startsAt: isoTime(Math.min(since, end)),
    endsAt: isoTime(end),
  };
}

function alertmanager(server: URL, { alerts, subject, fields: { cluster, time } }: Message): Post {
  const url = new URL(server);
  url.pathname = url.pathname.replace(/(\/api\/v2\/alerts)?\/?$/, '/api/v2/alerts');
  const test = {
    labels: { alertname: 'test', severity: 'warning', cluster, service: 'skein' },
    annotations: { summary: subject },
  };
  return json(url, alerts?.map((alert) => labeledAlert(alert, cluster, Number(time))) ?? [test]);
}

export const webhook_formats: Readonly<Record<WebhookFormat, (url: URL, message: Message) => Post>> = {
  json: plainJson,
  teams,
  ntfy,
  alertmanager,
};
