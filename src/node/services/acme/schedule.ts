/** Pure functions that compute when the next ACME order is due. */
import type { Acme, AcmeCertificate } from '../../../config/acme/acme-schemas.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';

const first_retry_s = 120;
const max_retry_s = 6 * 3_600;
const min_wait_s = 10;

/**
 * Returns the time to renew a certificate, which is when a third of its lifetime is left. The lower bounds
 * keep a certificate that was dated far back from being renewed at once.
 */
export function renewalTime(
  { starts, ends }: Pick<AcmeCertificate, 'starts' | 'ends'>,
  now_s: number,
): number {
  return Math.max(ends - (ends - starts) / 3, now_s + (ends - now_s) / 4, now_s + min_wait_s);
}

/**
 * Returns whether an order is due. A retry that lies further ahead than any backoff is due too, because a
 * clock that was ahead must have planned it.
 */
export function isOrderDue(
  { next_order, failure }: Pick<Acme, 'next_order' | 'failure'>,
  now_s: number,
): boolean {
  return next_order <= now_s || (failure !== null && next_order > now_s + 2 * max_retry_s);
}

/**
 * Returns the time of the next attempt after a failure. The wait doubles with each failure, but is capped so
 * that a short-lived certificate gets about ten attempts before it expires.
 */
export function retryTime(
  { certificate, failure }: Pick<Acme, 'certificate' | 'failure'>,
  now_s: number,
): number {
  const wait_s = backoffDelay(first_retry_s, max_retry_s, failure?.count ?? 0);
  if (certificate === null || certificate.ends <= now_s) return now_s + wait_s;
  return now_s + Math.max(min_wait_s, Math.min(wait_s, (certificate.ends - certificate.starts) / 30));
}
