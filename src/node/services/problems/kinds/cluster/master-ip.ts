/** A master IP at which nobody answers. */
import { clusterSubject, type Facts } from '../../facts.ts';
import { inspected } from '../../inspections.ts';
import { defineProblems, type Found, inspection_delay_s, saying } from '../../problem.ts';

function find(facts: Facts): readonly Found<'master-ip-down'>[] {
  const { master_ip, master_ip_down } = facts.cluster;
  if (master_ip === '') return [];
  const common = {
    kind: 'master-ip-down',
    subject: clusterSubject(facts),
    text: 'No node holds the master IP.',
  } as const;
  if (master_ip_down === true)
    return [
      {
        ...common,
        ...saying(`the master IP ${master_ip} is deactivated`),
        next: 'Activate it.',
        command: 'skein cluster activate-master-ip',
      },
    ];
  return inspected(facts, 'setup').flatMap(({ node, found: { master_ip_problem }, checked_s }) => {
    if (master_ip_problem === undefined || node.uuid !== facts.leader?.uuid) return [];
    const what = `is the leader but does not hold the master IP ${master_ip}: ${master_ip_problem}`;
    return {
      ...common,
      ...saying({ object: ['node', node.name], what }),
      next: "Check the interface and the script of the master IP on the leader's host.",
      causes: [`host-changed/${node.name}/master-ip`],
      checked_s,
    };
  });
}

export const entry = defineProblems({
  kinds: {
    'master-ip-down': {
      meaning: 'The master IP is deactivated, or the leader cannot hold it.',
      remedy: 'Activate it, or repair its interface or script.',
      severity: 'warning',
      alert_after_s: inspection_delay_s,
      code: 'ENODENET',
      verify_as: 'ERROR',
    },
  },
  find,
  isUndecided: ({ leader, live }) => live.get(leader?.uuid ?? '')?.inspection?.setup === undefined,
});
