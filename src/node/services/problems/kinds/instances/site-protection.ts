/**
 * Tells the members of projects (tenants) which of their instances are not protected by the replication to a
 * paired cluster (the second site). The texts are fixed, so they name no object of another project. This file
 * does no I/O.
 */

import { blockedText } from '../../../../../config/firewall/missing-groups.ts';
import type { Instance } from '../../../../../config/model.ts';
import { isAboutLeftOutNic } from '../../../../../errors/released-messages.ts';
import { isDifference } from '../../../../../ops/opcodes/site/standby/differences.ts';
import { type ReplicationState, replicationState } from '../../../../local/sites/status/replication-state.ts';
import { siteStatuses } from '../../../../local/sites/status/site-status.ts';
import type { ReplicaStatus, SiteStatus } from '../../../../local/sites/status/status-types.ts';
import type { Facts } from '../../facts.ts';
import { defineProblems, type Found } from '../../problem.ts';

type Finding = Found<'site-unprotected'>;

const reasons: Readonly<Record<Exclude<ReplicationState, 'current'>, string>> = {
  diverged: 'Its disks have diverged between the sites.',
  stopped: 'Its replication is paused or has ended.',
  failing: 'Its last transfer has failed.',
  overdue: 'Its newest recovery point is too old.',
  pending: 'It has no recovery point yet.',
};

function whyUnprotected({ link }: SiteStatus, replica: ReplicaStatus, { nics }: Instance): string | null {
  if (replica.removed) return null;
  const state = replicationState(replica);
  if (state !== 'current') return reasons[state];
  if (link !== 'up' && link !== 'unknown') return 'The link between the sites is not up.';
  const { obstacle, rehearsal, comparison, warnings = [] } = replica.standby ?? {};
  if (comparison?.damage?.repaired === false) return 'The disks of its standby are damaged.';
  if (obstacle) return 'Its standby could not start.';
  if (nics.some(({ mac }) => warnings.some((text) => text.startsWith(blockedText(mac)))))
    return "The standby's site lacks one of its security groups, so that NIC would drop all traffic there.";
  if (warnings.some(isAboutLeftOutNic)) return "The standby's site lacks one of its networks.";
  if (rehearsal?.error) return 'Its last rehearsal has failed.';
  return warnings.some(isDifference) ? 'Its standby lacks some of its settings.' : null;
}

/** These findings raise no alerts, because administrators get one alert for the whole site. */
function find({ state, sites, wall_s, reader_projects: projects = [] }: Facts): readonly Finding[] {
  if (projects.length === 0) return [];
  return siteStatuses(state, sites ?? null, wall_s).flatMap((site) =>
    site.replicas.flatMap((replica): Finding | [] => {
      const instance = state.get('instances', replica.uuid);
      const why =
        instance && projects.includes(instance.project ?? '') && whyUnprotected(site, replica, instance);
      if (!why) return [];
      return {
        id: `site-unprotected/${instance.uuid}`,
        kind: 'site-unprotected',
        subject: { type: 'instance', name: instance.name },
        text: `Instance ${instance.name} is not fully protected against the loss of a site. ${why}`,
        next: 'Tell a cluster administrator if this lasts.',
      };
    }),
  );
}

export const entry = defineProblems({
  kinds: {
    'site-unprotected': {
      meaning:
        'The second site does not fully protect an instance. Only the members of its project see this.',
      remedy: 'Tell a cluster administrator.',
      severity: 'warning',
      alert_after_s: Number.POSITIVE_INFINITY,
      code: 'ESITE',
    },
  },
  find,
});
