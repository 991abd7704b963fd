/** The types for notifications, which are sent by webhook or by mail. */
import type { Alert, WebhookFormat } from '../../config/alerts/alert-schemas.ts';

export interface WebhookSettings {
  readonly kind: 'webhook';
  readonly url: string;
  /** The default is `json`. */
  readonly format?: WebhookFormat | undefined;
  readonly headers: Readonly<Record<string, string>>;
  /** PEM certificates to trust instead of the usual CAs. */
  readonly ca?: string | undefined;
}

export interface MailSettings {
  readonly kind: 'mail';
  readonly host: string;
  readonly port: number;
  /** `starttls` fails if the server does not offer it. */
  readonly tls: 'starttls' | 'implicit' | 'none';
  readonly from: string;
  readonly to: readonly string[];
  readonly login?: { readonly user: string; readonly password: string } | undefined;
  readonly ca?: string | undefined;
}

export type NotifySettings = WebhookSettings | MailSettings;

export interface LinkedAlert extends Alert {
  /**
   * The URL of the alert's runbook (its troubleshooting page), or the runbook's file if the sender has no web
   * interface. Null if the alert has none.
   */
  readonly runbook?: string | null;
}

export interface Message {
  readonly subject: string;
  /** Plain text. */
  readonly body: string;
  /** The alerts that the message is about. Undefined in a test message. */
  readonly alerts?: readonly LinkedAlert[];
  /** Further fields of a webhook's JSON. */
  readonly fields: Readonly<Record<string, unknown>>;
}

/**
 * Resolves when the other side has accepted the message, with the recipients that it refused.
 * It settles in bounded time, and its errors contain no secret.
 */
export type Notify = (settings: NotifySettings, message: Message) => Promise<readonly string[]>;
