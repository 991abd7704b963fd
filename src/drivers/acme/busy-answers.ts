/**
 * Repeats an ACME request while the certificate authority (CA) says that it is busy (RFC 8555, section 6.6).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffDelay } from '../../runtime/backoff.ts';

interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
}

const max_retries = 5;
const min_pause_ms = 1_000;
/**
 * The limit on the total wait. A rate limit can last for days, and the order then fails at once with the CA's
 * explanation.
 */
const max_wait_ms = 5 * 60_000;

/** `Retry-After` has either seconds or a date. */
function pauseMs({ headers }: Answer, retries: number): number {
  const text = String(headers['retry-after'] ?? '');
  const asked_ms = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
  if (Number.isNaN(asked_ms)) return backoffDelay(min_pause_ms, Infinity, retries);
  return Math.max(min_pause_ms, asked_ms);
}

/**
 * Returns the last answer. If the CA has used up the request's nonce, it says so, and acme-client signs the
 * request again.
 */
export async function retryWhileBusy<T extends Answer>(
  send: () => Promise<T>,
  pause: (ms: number) => Promise<unknown> = sleep,
): Promise<T> {
  for (let retries = 0, waited_ms = 0; ; retries++) {
    const answer = await send();
    if (![429, 503].includes(answer.status) || retries === max_retries) return answer;
    const pause_ms = pauseMs(answer, retries);
    waited_ms += pause_ms;
    if (waited_ms > max_wait_ms) return answer;
    await pause(pause_ms);
  }
}
