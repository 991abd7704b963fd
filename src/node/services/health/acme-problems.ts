/**
 * Reports an ACME certificate that is not being renewed. The thresholds are fractions of its lifetime, which
 * may be only hours. Pure.
 */
import { acme_key } from '../../../config/acme/acme-schemas.ts';
import { counted } from '../../../text/quantities.ts';
import { clusterSubject, type Facts, type Finding, sentence } from './facts.ts';

function expiry(left_s: number): string {
  if (left_s <= 0) return 'has expired';
  const hours = Math.ceil(left_s / 3_600);
  return `expires within ${hours > 48 ? counted(Math.ceil(hours / 24), 'day') : counted(hours, 'hour')}`;
}

export function acmeProblems(facts: Facts): readonly Finding[] {
  const { certificate, failure } = facts.state.get('acme', acme_key) ?? {};
  const share_left = certificate
    ? (certificate.ends - facts.wall_s) / (certificate.ends - certificate.starts)
    : 1;
  if (!failure && share_left > 1 / 6) return [];
  const is_critical = share_left < 1 / 12;
  return [
    {
      id: 'certificate-expiring',
      kind: 'certificate-expiring',
      severity: is_critical ? 'critical' : 'warning',
      subject: clusterSubject(facts),
      text: certificate
        ? `The ACME certificate could not be renewed, and ${expiry(certificate.ends - facts.wall_s)}.`
        : 'The ACME certificate could not be obtained.',
      // The error itself is left out, because it may quote the output of the administrator's DNS script.
      // `skein cluster acme status` shows it.
      detail: sentence('Failed orders', failure ? String(failure.count) : ''),
      next: 'Correct the error of the last order, and renew the certificate.',
      command: 'skein cluster acme status',
      since: failure?.since ?? null,
      // A warning becomes an alert only after a delay that is long enough for the first two retries of the
      // order.
      alert_after_s: is_critical ? 60 : 10 * 60,
    },
  ];
}
