/** Sends a message through an SMTP server. */
import { Socket } from 'node:net';
import { hostTrust } from '../outbound/site-settings.ts';
import type { MailSettings, Message } from './types.ts';

/** Resolves with the recipients that the server refused, if it accepted at least one. */
export async function sendMail(
  settings: MailSettings,
  message: Message,
  timeout_ms: number,
): Promise<readonly string[]> {
  const { host, port, tls, from, to, login, ca } = settings;
  // Import the library only here, because most agents never send a mail.
  const { createTransport } = await import('nodemailer');
  // The library's timeouts limit only the time between two packets. With a socket of its own, this function
  // can end the whole exchange.
  const socket = new Socket();
  const transport = createTransport({
    host,
    port,
    socket,
    secure: tls === 'implicit',
    requireTLS: tls === 'starttls',
    ignoreTLS: tls === 'none',
    connectionTimeout: timeout_ms,
    greetingTimeout: timeout_ms,
    socketTimeout: timeout_ms,
    ...(login && { auth: { user: login.user, pass: login.password } }),
    tls: ca ? { ca } : { secureContext: await hostTrust() },
  });
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => late.reject(new Error(`the server did not accept the mail within ${timeout_ms / 1000} s`)),
    timeout_ms,
  );
  try {
    const headers = { 'Auto-Submitted': 'auto-generated' };
    const sent = transport.sendMail({
      from,
      to: [...to],
      subject: message.subject,
      text: message.body,
      headers,
    });
    const { rejected } = await Promise.race([sent, late.promise]);
    return rejected.map(String);
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
