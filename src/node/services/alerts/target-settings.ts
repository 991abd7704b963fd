/**
 * Validates the settings of an alert target, which is a webhook or a list of mail addresses. No error message
 * quotes a value, because any of them may be a secret. This file does no I/O.
 */
import * as z from 'zod';
import { type AlertTarget, severity, webhookFormat } from '../../../config/alerts/alert-schemas.ts';
import type { NotifySettings } from '../../../drivers/notify/types.ts';
import { issueInfo } from '../../../errors/error-info.ts';
import { ApiFailure } from '../../base/api/api-server.ts';

const ca = z
  .string()
  .includes('-----BEGIN CERTIFICATE-----', 'expected a CA certificate in PEM format')
  .optional();
const address = z
  .string()
  .max(254)
  .regex(/^[^\s@<>,;:"()\\]+@[^\s@<>,;:"()\\]+$/, 'expected a mail address such as ops@example.org');
const isHttpUrl = (text: string): boolean => /^https?:\/\/\S+$/i.test(text) && URL.canParse(text);
const isHeader = ([name, value]: [string, string]): boolean =>
  /^[\w!#$%&'*+.^`|~-]+$/.test(name) && /^[\t -~]*$/.test(value);

const webhook = z.object({
  kind: z.literal('webhook'),
  url: z.string().refine(isHttpUrl, 'expected one URL that begins with http:// or https://'),
  format: webhookFormat.optional(),
  headers: z
    .record(z.string(), z.string())
    .refine(
      (headers) => Object.entries(headers).every(isHeader),
      'expected headers of the form NAME: VALUE, in ASCII',
    )
    .default({}),
  ca,
});

const mail = z
  .object({
    kind: z.literal('mail'),
    host: z.string().regex(/^[\w.:-]{1,253}$/, 'expected the name or the IP address of the SMTP server'),
    port: z
      .number()
      .refine((port) => Number.isInteger(port) && port >= 1 && port <= 65_535, 'expected 1 to 65535'),
    tls: z.enum(['starttls', 'implicit', 'none']),
    from: address,
    to: z.array(address).min(1).max(15, 'expected at most 15 recipients'),
    login: z
      .object({ user: z.string().min(1), password: z.string().min(1, 'the password is empty') })
      .optional(),
    ca,
  })
  .refine(
    ({ tls, login }) => tls !== 'none' || login === undefined,
    'a login needs TLS, or the password would be sent unencrypted',
  );

export const target_settings = z.discriminatedUnion('kind', [webhook, mail]);

/**
 * The allowed changes of a target. The fields that select the receiving server can only be changed through
 * `settings`, which replaces the secrets too. A stored secret therefore never reaches a new address.
 */
export const target_changes = z
  .strictObject({
    min_severity: severity,
    format: webhookFormat,
    from: mail.shape.from,
    to: mail.shape.to,
    settings: target_settings.describe(
      'Replaces all settings. No stored URL, header, password or CA is kept.',
    ),
  })
  .partial();

/** @throws ApiFailure `invalid` for a change that belongs to the other kind of target */
export function changedSettings(
  stored: NotifySettings,
  changes: z.output<typeof target_changes>,
): NotifySettings {
  const { settings = stored, format, from, to } = changes;
  if (settings.kind === 'webhook') {
    if (from || to) throw new ApiFailure('invalid', 'a webhook has no sender and no recipients');
    return { ...settings, format: format ?? settings.format };
  }
  if (format) throw new ApiFailure('invalid', 'a mail target has no format');
  return { ...settings, from: from ?? settings.from, to: to ?? settings.to };
}

/** @throws ApiFailure `invalid`, which names the first wrong setting */
export function parseSettings(given: unknown): NotifySettings {
  const parsed = target_settings.safeParse(given);
  if (parsed.success) return parsed.data;
  const { path, message } = parsed.error.issues[0]!;
  const what = path.length === 0 ? 'settings' : `setting "${String(path[0])}"`;
  throw new ApiFailure(
    'invalid',
    `invalid ${what}: ${message}`,
    'skein alert target add --help',
    issueInfo({ path: path.slice(0, 1), message }),
  );
}

/**
 * Returns the webhook format to store with the target. The default format is not stored, so that such a
 * target also works in a cluster whose feature level (the version of its state) is still 3.
 */
export function formatOf(settings: NotifySettings): Pick<AlertTarget, 'format'> {
  const format = settings.kind === 'webhook' ? settings.format : undefined;
  return format === undefined || format === 'json' ? {} : { format };
}

/**
 * Returns the destination as lists show it. A webhook's URL is reduced to its origin, because the path is
 * often a secret.
 */
export function destinationOf(settings: NotifySettings): string {
  if (settings.kind === 'webhook') return new URL(settings.url).origin;
  const host = settings.host.includes(':') ? `[${settings.host}]` : settings.host;
  return `${settings.to.join(', ')} via ${host}:${settings.port}`;
}
