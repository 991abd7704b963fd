/** When the next order is due. Pure. */
import type { Acme, AcmeCertificate } from '../../../config/acme/acme-schemas.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';

const first_retry_s = 120;
const longest_retry_s = 6 * 3_600;
const shortest_wait_s = 10;

/**
 * When a third of the lifetime is left. A certificate that was dated far back must not be renewed at once.
 */
export function renewalTime(
  { starts, ends }: Pick<AcmeCertificate, 'starts' | 'ends'>,
  now_s: number,
): number {
  return Math.max(ends - (ends - starts) / 3, now_s + (ends - now_s) / 4, now_s + shortest_wait_s);
}

/** A retry that is further away than any wait was planned by a clock that was ahead. */
export function isOrderDue(
  { next_order, failure }: Pick<Acme, 'next_order' | 'failure'>,
  now_s: number,
): boolean {
  return next_order <= now_s || (failure !== null && next_order > now_s + 2 * longest_retry_s);
}

/**
 * The wait doubles with each failure, but leaves a short-lived certificate about ten attempts before it
 * expires.
 */
export function retryTime(
  { certificate, failure }: Pick<Acme, 'certificate' | 'failure'>,
  now_s: number,
): number {
  const wait_s = backoffDelay(first_retry_s, longest_retry_s, failure?.count ?? 0);
  if (certificate === null || certificate.ends <= now_s) return now_s + wait_s;
  return now_s + Math.max(shortest_wait_s, Math.min(wait_s, (certificate.ends - certificate.starts) / 30));
}
