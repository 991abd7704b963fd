/** A node that no leader answers. */
import { isDisarmedForShutdown, isPlannedDown } from '../../../../../config/ha/planned-shutdown.ts';
import { named } from '../../../../../text/names.ts';
import { counted } from '../../../../../text/quantities.ts';
import { clusterSubject, type Facts, neededVoters } from '../../facts.ts';
import { defineProblems, type Found, maintenance_s, sentence } from '../../problem.ts';

const unplanned_s = 30;

/**
 * Reports that no leader answers. The text names both possibilities, because a node that reaches only a
 * minority cannot know whether the others are down or continue without it.
 */
export function quorumProblem(facts: Facts): Found<'quorum-lost'> | null {
  const { leader, voters, connected, self } = facts;
  if (leader !== null) return null;
  const missing = voters.filter(({ uuid }) => !connected.has(uuid));
  const reached = voters.length - missing.length;
  const needed = neededVoters(facts);
  const count = `${reached} of ${counted(voters.length, 'voter')}`;
  return {
    id: `quorum-lost/${self.name}`,
    kind: 'quorum-lost',
    subject: clusterSubject(facts),
    text:
      reached >= needed
        ? `Node ${self.name} reaches ${count}, but no leader answers it.`
        : `Node ${self.name} has no quorum: it reaches ${count} and needs ${needed}. Either the cluster has lost its quorum, or ${self.name} is cut off from the rest.`,
    detail: missing.length === 0 ? '' : sentence('Unreachable voters', named(missing)),
    next: isDisarmedForShutdown(self)
      ? 'Start the hosts that were shut down. Until then guests keep running, but nothing can be changed or repaired.'
      : 'Check the other hosts and the network. Without a quorum, nothing can be changed and HA-managed guests are stopped.',
    command: 'skein status',
    // Wait longer during a planned shutdown, because the last hosts of an orderly cluster shutdown always
    // lose the quorum.
    alert_after_s: isPlannedDown(self) ? maintenance_s : unplanned_s,
  };
}

export const entry = defineProblems({
  kinds: {
    'quorum-lost': {
      meaning: 'No leader answers a node.',
      remedy: 'Start the other hosts, or repair the network.',
      severity: 'critical',
      alert_after_s: unplanned_s,
      code: 'ENODERPC',
      runbook: 'quorum-lost',
    },
  },
  find: (facts) => [quorumProblem(facts) ?? []].flat(),
});
