/** Instances with a NIC that drops all traffic, because a security group is missing. Pure. */

import { missingGroups } from '../../../config/firewall/nic-filter.ts';
import type { Facts, Finding } from './facts.ts';

export function missingGroupProblems({ state }: Facts): readonly Finding[] {
  return state.list('instances').flatMap(({ uuid, name, nics, admin_state }): Finding | [] => {
    const missing = new Set(nics.flatMap(missingGroups));
    if (missing.size === 0) return [];
    const is_up = admin_state === 'up';
    return {
      id: `security-group-missing/${uuid}`,
      kind: 'security-group-missing',
      severity: is_up ? 'critical' : 'warning',
      subject: { type: 'instance', name },
      text: `A NIC of instance ${name} ${is_up ? 'drops' : 'would drop'} all traffic. It needs these security groups: ${[...missing].join(', ')}.`,
      detail: '',
      next: "Create them with their rules, as shared groups or in the instance's project.",
      command: null,
      since: null,
      alert_after_s: 0,
    };
  });
}
