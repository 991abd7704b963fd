/**
 * The schemas of alerts and alert targets (the webhooks and mail addresses that receive alerts), for commands
 * and for the replicated state (feature level 3).
 */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import type { Infer } from '../table-schema.ts';

export const severity = z.enum(['warning', 'critical']);
export const webhookFormat = z.enum(['json', 'teams', 'ntfy', 'alertmanager']);
export type WebhookFormat = z.infer<typeof webhookFormat>;
export const alertId = z.string().min(1).max(limits.alert_chars);
const sentence = z.string().max(limits.alert_chars);

export const newAlertTarget = z.strictObject({
  name: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9 and -'),
  /** Distinguishes this target from an earlier target with the same name. */
  uuid: is.id,
  kind: z.enum(['webhook', 'mail']),
  /**
   * A readable copy of the webhook format, which is also in the encrypted `settings`. It is omitted for
   * `json`, and needs feature level 4.
   */
  format: z.optional(webhookFormat),
  /** The address to which alerts are sent, without any secret. */
  destination: is.text,
  min_severity: severity,
  /** All settings that are needed to send an alert, as encrypted JSON. */
  settings: z.string().max(limits.sealed_chars),
});

/**
 * A problem, as described at the time when the alert was raised. Any `kind` is accepted, because a later
 * release may add kinds.
 */
export const newAlert = z.strictObject({
  id: alertId,
  kind: is.id,
  severity,
  subject: z.strictObject({ type: is.id, name: is.name }),
  text: sentence,
  next: sentence,
  command: z.nullable(sentence),
  since: is.time,
});

export interface NewAlert extends Infer<typeof newAlert> {}

export interface Alert extends NewAlert {
  /**
   * The sequence number of this alert's last change. Each change of the table gets a higher number than all
   * earlier changes.
   */
  readonly serial: number;
  /** When the alert was resolved, or null while it is active. */
  readonly resolved_at: number | null;
}

export interface AlertTarget extends Infer<typeof newAlertTarget> {
  /** The target has been notified of all changes up to this `serial`. */
  readonly delivered: number;
  /** When the target last accepted a message, or null if it never has. */
  readonly sent_at: number | null;
}
