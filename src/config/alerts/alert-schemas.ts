/** Alert targets and alerts as commands carry them, and as the state holds them (feature level 3). */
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
  /** Distinguishes it from an earlier target with the same name. */
  uuid: is.id,
  kind: z.enum(['webhook', 'mail']),
  /** Repeats the format in the sealed settings, unless that is `json` (feature level 4). */
  format: z.optional(webhookFormat),
  /** Where it sends to, without any secret. */
  destination: is.text,
  min_severity: severity,
  /** Everything that is needed to send, as sealed JSON. */
  settings: z.string().max(limits.sealed_chars),
});

/** A problem as it was when it was raised. A later release may add kinds, so any is accepted. */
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
  /** Numbers its last change. Each change of the table has a higher number than all before it. */
  readonly serial: number;
  /** Null while it is active. */
  readonly resolved_at: number | null;
}

export interface AlertTarget extends Infer<typeof newAlertTarget> {
  /** It has been told of all changes up to this serial. */
  readonly delivered: number;
  /** When it last accepted a message; null if it never has. */
  readonly sent_at: number | null;
}
