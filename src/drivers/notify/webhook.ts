/** Posts a message to a webhook. */
import { sendRequest } from '../outbound/request.ts';
import type { Message, WebhookSettings } from './types.ts';
import { webhook_formats } from './webhook-formats.ts';

/**
 * A redirect is an error, because following it would pass the headers on. The answer's body may repeat
 * secrets and is ignored.
 */
export async function postWebhook(
  { url, format = 'json', headers, ca }: WebhookSettings,
  message: Message,
  timeout_ms: number,
): Promise<void> {
  const { url: address, type, body } = webhook_formats[format](new URL(url), message);
  const signal = AbortSignal.timeout(timeout_ms);
  const request = { headers: { 'content-type': type, ...headers }, body, ca, signal };
  const response = await sendRequest(address, request).catch((error: Error) => {
    throw signal.aborted ? new Error(`the server did not answer within ${timeout_ms / 1000} s`) : error;
  });
  const status = response.statusCode ?? 0;
  response.destroy();
  if (status < 200 || status >= 300) throw new Error(`the server answered with HTTP status ${status}`);
}
