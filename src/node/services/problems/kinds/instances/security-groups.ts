/** Instances with a NIC that drops all traffic, because a security group is missing. Pure. */

import { missingGroups } from '../../../../../config/firewall/nic-filter.ts';
import type { Facts } from '../../facts.ts';
import { defineProblems, type Found } from '../../problem.ts';

function find({ state }: Facts): readonly Found<'security-group-missing'>[] {
  return state
    .list('instances')
    .flatMap(({ uuid, name, nics, admin_state }): Found<'security-group-missing'> | [] => {
      const missing = new Set(nics.flatMap(missingGroups));
      if (missing.size === 0) return [];
      const is_up = admin_state === 'up';
      return {
        id: `security-group-missing/${uuid}`,
        kind: 'security-group-missing',
        severity: is_up ? 'critical' : 'warning',
        subject: { type: 'instance', name },
        text: `A NIC of instance ${name} ${is_up ? 'drops' : 'would drop'} all traffic. It needs these security groups: ${[...missing].join(', ')}.`,
        next: "Create them with their rules, as shared groups or in the instance's project.",
      };
    });
}

export const entry = defineProblems({
  kinds: {
    'security-group-missing': {
      meaning:
        'A NIC drops all traffic, because one of its security groups is [missing](sites.md#missing-security-groups-and-networks). It is a warning if the instance is stopped.',
      remedy: 'Create the groups.',
      severity: 'critical',
      alert_after_s: 0,
      code: 'ESITE',
    },
  },
  find,
});
