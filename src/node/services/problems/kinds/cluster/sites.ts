/**
 * Finds the problems of the replication between paired clusters (sites). Each is reported once for a site,
 * because one cause affects many instances. This file does no I/O.
 */

import { oneLine } from '../../../../../text/escape.ts';
import { counted } from '../../../../../text/quantities.ts';
import { siteStatuses } from '../../../../local/sites/status/site-status.ts';
import type {
  GuestConflict,
  ReplicaStatus,
  SiteStatus,
} from '../../../../local/sites/status/status-types.ts';
import { clusterSubject, type Facts } from '../../facts.ts';
import { defineProblems, type Found, type Kind, sentence, usual_delay_s } from '../../problem.ts';

const warning = { severity: 'warning', alert_after_s: 0, code: 'ESITE' } as const;
const critical = { ...warning, severity: 'critical' } as const;
/** These failures are retried, and often end by themselves. */
const retried = { ...warning, alert_after_s: 300 } as const;

const kinds = {
  'site-unreachable': {
    ...warning,
    alert_after_s: usual_delay_s,
    runbook: 'site-lost',
    meaning: 'The link to [another site](../guide/second-site.md) is down.',
    remedy: 'Check that site and the network.',
  },
  'site-conflict': {
    ...critical,
    meaning: 'Both sites are the primary of an instance.',
    remedy: 'Shut the guest down at one site.',
  },
  'site-diverged': {
    ...warning,
    runbook: 'site-lost',
    meaning: "A former primary's disks have writes that the other site lacks.",
    remedy: 'Save what you need, and run `skein site release`.',
  },
  'site-no-room': {
    ...retried,
    meaning: 'This site could not start all of its standbys.',
    remedy: 'Provide what is missing, or move standbys.',
  },
  'replication-failed': {
    ...retried,
    meaning: 'The last transfer between the sites failed.',
    remedy: 'Remove the cause.',
  },
  'replication-overdue': {
    ...warning,
    meaning: 'A standby is older than two intervals and five minutes.',
    remedy: 'Check the link and its bandwidth.',
  },
  'replication-pending': {
    ...warning,
    alert_after_s: 6 * 3_600,
    meaning: 'The first transfer has not finished.',
    remedy: 'Wait for it.',
  },
  'standby-damaged': {
    ...critical,
    meaning: "A standby's disks differ from their recovery point, and have not been repaired yet.",
    remedy: 'Wait for the repair, or replicate again.',
  },
  'standby-repaired': {
    ...warning,
    meaning: "A standby's disks were repaired, and no later comparison has passed yet.",
    remedy: 'Check the storage, and rehearse.',
  },
  'standby-not-compared': {
    ...retried,
    meaning: "The last comparison of a standby's disks failed.",
    remedy: 'Remove the cause.',
  },
  'rehearsal-failed': {
    ...warning,
    meaning: 'The last rehearsal of a standby failed.',
    remedy: 'Remove the cause, and rehearse again.',
  },
} as const satisfies Readonly<Record<string, Kind>>;

type Finding = Found<keyof typeof kinds>;

interface Check<Row = ReplicaStatus> extends Pick<Finding, 'kind' | 'next'> {
  text(instances: string, site: string): string;
  /** Returns a truthy value if the row has the problem. A string is used as the reason. */
  affects(row: Row): string | boolean | null | undefined;
}

const max_names = 5;

const conflict_check: Check<GuestConflict> = {
  kind: 'site-conflict',
  affects: ({ reason }) => reason,
  text: (instances, site) => `This site and site ${site} are in conflict over ${instances}.`,
  next: 'Shut the guests down at one site. Then save what you need and remove them there, or give different guests different MAC addresses.',
};

function damageOf({ role, standby }: ReplicaStatus, repaired: boolean): string | false {
  const damage = standby?.comparison?.damage;
  return role === 'standby' && damage?.repaired === repaired && damage.text;
}

const checks: readonly Check[] = [
  {
    kind: 'site-diverged',
    affects: ({ role, peer_role }) => role === 'diverged' || peer_role === 'diverged',
    text: (instances, site) => `The disks of ${instances} have diverged between this site and site ${site}.`,
    next: 'At the former primary, save what you need of the disks, and run skein site release.',
  },
  {
    kind: 'replication-failed',
    affects: ({ error, every_s, role }) => (every_s !== null || role === 'standby') && error,
    text: (instances, site) => `Replication with site ${site} has failed for ${instances}.`,
    next: 'Remove the cause. The transfer is repeated automatically.',
  },
  {
    kind: 'replication-overdue',
    affects: ({ overdue }) => overdue,
    text: (instances, site) => `Replication with site ${site} is overdue for ${instances}.`,
    next: 'Check the link, its bandwidth and the replication rules. Remove standbys that are no longer needed.',
  },
  {
    kind: 'replication-pending',
    affects: ({ role, every_s, age_s }) => role === 'primary' && every_s !== null && age_s === null,
    text: (instances, site) => `Site ${site} has not yet confirmed a recovery point of ${instances}.`,
    next: 'Wait for the first transfer to finish.',
  },
  {
    kind: 'standby-damaged',
    affects: (replica) => damageOf(replica, false),
    text: (instances, site) => `The standby disks of ${instances} of site ${site} are damaged.`,
    next: 'They are repaired automatically. If the recovery points are damaged too, run skein replication run at the other site.',
  },
  {
    kind: 'standby-repaired',
    affects: (replica) => damageOf(replica, true),
    text: (instances, site) => `The standby disks of ${instances} of site ${site} had to be repaired.`,
    next: 'Check the storage, and then run skein site rehearse, which compares them again.',
  },
  {
    kind: 'standby-not-compared',
    affects: ({ role, standby }) => role === 'standby' && standby?.comparison?.error,
    text: (instances, site) =>
      `The comparison of the standby disks has failed for ${instances} of site ${site}.`,
    next: 'Remove the cause. The comparison is repeated every hour, and by skein site rehearse.',
  },
  {
    kind: 'rehearsal-failed',
    affects: ({ role, standby }) => role === 'standby' && standby?.rehearsal?.error,
    text: (instances, site) => `The last rehearsal has failed for ${instances} of site ${site}.`,
    next: 'Remove the cause and run skein site rehearse again.',
  },
  {
    kind: 'site-no-room',
    affects: ({ role, standby }) => role === 'standby' && standby?.obstacle,
    text: (instances, site) => `This site could not start ${instances} of site ${site}.`,
    next: 'Provide what is missing, free some memory, or move standby instances to other nodes.',
  },
];

type SiteFinding = Pick<Finding, 'text' | 'detail'> & Omit<Check, 'text' | 'affects'>;

function ofRows<Row extends { readonly name: string }>(
  name: string,
  rows: readonly Row[],
  { affects, text, ...check }: Check<Row>,
): readonly SiteFinding[] {
  const found = rows.filter(affects);
  if (found.length === 0) return [];
  const names = found.slice(0, max_names).map((replica) => replica.name);
  const reason = affects(found[0]!);
  const details = [
    sentence('Affected', `${names.join(', ')}${found.length > max_names ? ' and others' : ''}`),
    typeof reason === 'string' ? sentence(names[0]!, oneLine(reason).slice(0, 300)) : '',
  ];
  return [
    { ...check, text: text(counted(found.length, 'instance'), name), detail: details.join(' ').trim() },
  ];
}

function ofLink({ name, link_error }: SiteStatus): readonly SiteFinding[] {
  if (link_error === null) return [];
  return [
    {
      kind: 'site-unreachable',
      text: `The link to site ${name} is down.`,
      detail: sentence('Error', link_error),
      next: 'Check that site and the network. No instance is promoted automatically.',
    },
  ];
}

function find(facts: Facts): readonly Finding[] {
  return siteStatuses(facts.state, facts.sites ?? null, facts.wall_s).flatMap((site) =>
    [
      ...ofLink(site),
      ...ofRows(site.name, site.conflicts, conflict_check),
      ...checks.flatMap((check) =>
        ofRows(
          site.name,
          site.replicas.filter(({ removed, role }) => !removed || role === 'diverged'),
          check,
        ),
      ),
    ].map(
      (found): Finding => ({
        id: `${found.kind}/${site.name}`,
        subject: clusterSubject(facts),
        command: `skein site status ${site.name}`,
        ...found,
      }),
    ),
  );
}

export const entry = defineProblems({
  kinds,
  find,
  isUndecided: ({ sites, state }, _subject, kind) =>
    (kind === 'site-unreachable' || kind === 'site-no-room') && !sites && state.count('sites') > 0,
});
