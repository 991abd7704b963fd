/** Certificates of the remote API that are unusable, expire soon, or are not being renewed. */
import { acme_key } from '../../../../../config/acme/acme-schemas.ts';
import { clock_skew_s } from '../../../../../ops/clocks-apart.ts';
import type { CertificateReport } from '../../../../../ops/verbs/host-verbs.ts';
import { counted } from '../../../../../text/quantities.ts';
import type { Severity } from '../../../health/health-types.ts';
import { clusterSubject, type Facts, nodeSubject } from '../../facts.ts';
import { inspected, lacksInspection } from '../../inspections.ts';
import { defineProblems, type Found, inspection_delay_s, sentence } from '../../problem.ts';

type Finding = Found<'certificate-expiring'>;

/**
 * The same thresholds as in Ganeti. The cluster renews its own certificates and its CA before either is
 * reached.
 */
const warning_days = 30;
const critical_days = 7;

/** Returns the severity and text of the certificate's problem, or null if there is none. */
export function certificateFault(
  certificate: CertificateReport,
  wall_s: number,
): readonly [Severity, string] | null {
  if (certificate.state === 'none') return null;
  const what = 'path' in certificate ? certificate.path : 'the remote API certificate';
  if (certificate.state === 'unusable')
    return ['critical', `${what} is not a valid certificate and key: ${certificate.problem}`];
  if ((certificate.starts ?? 0) > wall_s + clock_skew_s) return ['critical', `${what} is not yet valid`];
  const days = Math.floor((certificate.ends - wall_s) / 86_400);
  if (days < 0) return ['critical', `${what} has expired`];
  if (days < warning_days)
    return [days < critical_days ? 'critical' : 'warning', `${what} expires in ${counted(days, 'day')}`];
  return certificate.state === 'former' ? ['warning', `${what} is not signed by the current CA`] : null;
}

function remedyFor({ cluster }: Facts, certificate: CertificateReport): Pick<Finding, 'next' | 'command'> {
  if ('path' in certificate)
    return { next: 'Replace the file. The agent reads it again within a minute.', command: null };
  // A new CA would replace the administrator's certificate, and clients would not trust it.
  if (cluster.rapi_pem !== undefined)
    return {
      next: 'Get a new certificate from your CA, and install it with "skein cluster renew-crypto --rapi-certificate FILE".',
      command: null,
    };
  return { next: 'Renew the certificate.', command: 'skein cluster renew-crypto --new-rapi-certificate' };
}

function ofNodes(facts: Facts): readonly Finding[] {
  return inspected(facts, 'setup').flatMap(
    ({ node, report, found: { certificate }, checked_s }): Finding[] => {
      // Use the node's own clock. A wrong clock on this node must not make the certificates of the others
      // look expired.
      const fault = certificate && certificateFault(certificate, report.wall_s ?? facts.wall_s);
      if (!fault) return [];
      const [severity, what] = fault;
      return [
        {
          kind: 'certificate-expiring',
          severity,
          subject: nodeSubject(node),
          text: `On node ${node.name}, ${what}.`,
          verify: [{ what }],
          ...remedyFor(facts, certificate),
          checked_s,
        },
      ];
    },
  );
}

function expiry(left_s: number): string {
  if (left_s <= 0) return 'has expired';
  const hours = Math.ceil(left_s / 3_600);
  return `expires within ${hours > 48 ? counted(Math.ceil(hours / 24), 'day') : counted(hours, 'hour')}`;
}

/** The thresholds are fractions of the certificate's lifetime, which may be only hours. */
export function acmeProblems(facts: Facts): readonly Finding[] {
  const { certificate, failure } = facts.state.get('acme', acme_key) ?? {};
  const share_left = certificate
    ? (certificate.ends - facts.wall_s) / (certificate.ends - certificate.starts)
    : 1;
  if (!failure && share_left > 1 / 6) return [];
  const is_critical = share_left < 1 / 12;
  return [
    {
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
      alert_after_s: is_critical ? inspection_delay_s : 10 * 60,
    },
  ];
}

export const entry = defineProblems({
  kinds: {
    'certificate-expiring': {
      meaning:
        "A node's API certificate expires within 30 days, or is of a former CA. It is critical in the last 7 days, or if it is unusable. An [ACME certificate](../guide/acme.md#renewal) has its own limits.",
      remedy: 'Renew the certificate, or replace its file.',
      severity: 'warning',
      alert_after_s: inspection_delay_s,
      code: 'ECLUSTERCERT',
    },
  },
  find: (facts) => [...ofNodes(facts), ...acmeProblems(facts)],
  isUndecided: lacksInspection('setup'),
});
