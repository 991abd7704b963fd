/** Posts a message as JSON. Chat services read its `text`, and other receivers read the remaining fields. */
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { Message, WebhookSettings } from './types.ts';

/** Slack takes these three characters for markup, such as `<!channel>`. */
const chatText = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

/** A redirect is an error, because following it would pass the headers on. The answer's body may repeat secrets and is ignored. */
export function postWebhook(
  { url, headers, ca }: WebhookSettings,
  message: Message,
  timeout_ms: number,
): Promise<void> {
  const { subject, body, fields } = message;
  const json = JSON.stringify({ text: chatText(`${subject}\n\n${body}`), title: subject, ...fields });
  const address = new URL(url);
  const signal = AbortSignal.timeout(timeout_ms);
  return new Promise((resolve, reject) => {
    const request = (address.protocol === 'https:' ? httpsRequest : httpRequest)(address, {
      ...{ method: 'POST', agent: false, signal, ...(ca && { ca }) },
      headers: { 'content-type': 'application/json', 'user-agent': 'skein', ...headers },
    });
    request.on('response', (response) => {
      const status = response.statusCode ?? 0;
      response.destroy();
      if (status >= 200 && status < 300) resolve();
      else reject(new Error(`the server answered with HTTP status ${status}`));
    });
    request.on('error', (error: NodeJS.ErrnoException) => {
      // The error for a name with several addresses has no message.
      const reason = error.message || error.code;
      reject(new Error(signal.aborted ? `the server did not answer within ${timeout_ms / 1000} s` : reason));
    });
    request.end(json);
  });
}
