/** The part of `cluster verify` that checks the certificates of the remote API. It is pure. */

import { counted } from '../../../text/quantities.ts';
import type { CertificateReport } from '../../verbs/host-verbs.ts';
import type { Finding } from './finding.ts';
import type { NodeReport } from './verify-checks.ts';
import { clock_skew_s } from './verify-clocks.ts';

/**
 * The same thresholds as in Ganeti. The cluster renews its own certificates and its CA before either is
 * reached.
 */
const warning_days = 30;
const error_days = 7;

/** Returns the severity and text of the certificate's problem, or null if there is none. */
export function verifyCertificate(
  certificate: CertificateReport,
  wall_s: number,
): readonly [Finding[0], string] | null {
  if (certificate.state === 'none') return null;
  const what = 'path' in certificate ? certificate.path : 'the remote API certificate';
  if (certificate.state === 'unusable')
    return ['ERROR', `${what} is not a valid certificate and key: ${certificate.problem}`];
  if ((certificate.starts ?? 0) > wall_s + clock_skew_s) return ['ERROR', `${what} is not yet valid`];
  const days = Math.floor((certificate.ends - wall_s) / 86_400);
  if (days < 0) return ['ERROR', `${what} has expired`];
  if (days < warning_days)
    return [days < error_days ? 'ERROR' : 'WARNING', `${what} expires in ${counted(days, 'day')}`];
  return certificate.state === 'former' ? ['WARNING', `${what} is not signed by the current CA`] : null;
}

/** One finding at most for each node that answered. */
export function verifyCertificates(reports: readonly NodeReport[], wall_s: number): readonly Finding[] {
  return reports.flatMap(({ name, report }): Finding[] => {
    const wrong = report?.certificate && verifyCertificate(report.certificate, wall_s);
    return wrong ? [[wrong[0], 'ECLUSTERCERT', 'node', name, wrong[1]]] : [];
  });
}
