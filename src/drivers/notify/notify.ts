/** Sends a notification by mail or by webhook, depending on its settings. */
import { sendMail } from './mail.ts';
import type { Notify } from './types.ts';
import { postWebhook } from './webhook.ts';

const webhook_timeout_ms = 15_000;
/** Some mail servers delay their greeting on purpose. */
const mail_timeout_ms = 45_000;

export const notify: Notify = async (settings, message) => {
  if (settings.kind === 'mail') return sendMail(settings, message, mail_timeout_ms);
  await postWebhook(settings, message, webhook_timeout_ms);
  return [];
};
