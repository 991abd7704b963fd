/** What the local API reports about alert targets. */
import type { AlertTarget, WebhookFormat } from '../../../config/alerts/alert-schemas.ts';
import type { MailSettings } from '../../../drivers/notify/types.ts';

export interface DeliveryFailure {
  readonly error: string;
  /** Failed attempts in a row. */
  readonly attempts: number;
  readonly retry_in_s: number;
}

export interface TargetStatus
  extends Pick<AlertTarget, 'name' | 'kind' | 'destination' | 'min_severity' | 'sent_at'> {
  /** Null for mail. */
  readonly format: WebhookFormat | null;
  /** The number of alerts that have not been sent to the target yet. */
  readonly pending: number;
  /** Null if the leader's last attempt succeeded, or it has made none, or there is no leader. */
  readonly failure: DeliveryFailure | null;
}

export interface TargetRow extends TargetStatus {
  /** The settings of a mail target that are not secret. Null for a webhook. */
  readonly mail:
    | (Pick<MailSettings, 'host' | 'port' | 'tls' | 'from' | 'to'> & { readonly user: string | null })
    | null;
}

export interface TestResult {
  readonly name: string;
  /** Null if the message was accepted for all recipients. */
  readonly error: string | null;
}
