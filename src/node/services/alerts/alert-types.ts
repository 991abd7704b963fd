/**
 * What the local API reports about alert targets, which are the webhooks and mail addresses that alerts are
 * sent to.
 */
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
  /** The format of a webhook's messages, or null for a mail target. */
  readonly format: WebhookFormat | null;
  /** The number of alerts that have not been sent to the target yet. */
  readonly pending: number;
  /**
   * The leader's last failure to deliver to this target. Null if its last attempt succeeded, or it has made
   * none, or there is no leader.
   */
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
