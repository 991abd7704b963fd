/** Posts a message as JSON. Chat services read its `text`, and other receivers read the remaining fields. */
import { sendRequest } from '../outbound/request.ts';
import type { Message, WebhookSettings } from './types.ts';

/** Slack takes these three characters for markup, such as `<!channel>`. */
const chatText = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** A redirect is an error, because following it would pass the headers on. The answer's body may repeat secrets and is ignored. */
export async function postWebhook(
  { url, headers, ca }: WebhookSettings,
  message: Message,
  timeout_ms: number,
): Promise<void> {
  const { subject, body, fields } = message;
  const json = JSON.stringify({ text: chatText(`${subject}\n\n${body}`), title: subject, ...fields });
  const address = new URL(url);
  const signal = AbortSignal.timeout(timeout_ms);
  const request = { headers: { 'content-type': 'application/json', ...headers }, body: json, ca, signal };
  const response = await sendRequest(address, request).catch((error: Error) => {
    throw signal.aborted ? new Error(`the server did not answer within ${timeout_ms / 1000} s`) : error;
  });
  const status = response.statusCode ?? 0;
  response.destroy();
  if (status < 200 || status >= 300) throw new Error(`the server answered with HTTP status ${status}`);
}
