/** Automatic failover that is on hold or switched off in the whole cluster. */
import { ailingNodes, reportedAiling } from '../../../../../config/ha/degraded.ts';
import { policyOfTags } from '../../../../../config/ha/protected.ts';
import { isWatcherPaused } from '../../../../../config/ha/watcher-pause.ts';
import { meta_key } from '../../../../../config/keys.ts';
import { clusterSubject, type Facts } from '../../facts.ts';
import { defineProblems, type Found, maintenance_s, saying, sentence } from '../../problem.ts';

function held(facts: Facts): readonly Found<'failover-held'>[] {
  if (facts.held === '') return [];
  return [
    {
      kind: 'failover-held',
      subject: clusterSubject(facts),
      text: 'Automatic failover is on hold.',
      detail: sentence('Reason', facts.held),
      next: 'Find out whether the unreachable hosts are down or only cut off.',
      command: 'skein node list',
    },
  ];
}

function suspension({ state, cluster, wall_s }: Facts): readonly [reason: string, command: string] | null {
  if (state.get('meta', meta_key)?.disarmed) return ['HA is disarmed', 'skein ha arm'];
  if (isWatcherPaused(cluster.tags, wall_s)) return ['the watcher is paused', 'skein repair resume'];
  return policyOfTags(cluster.tags, wall_s) === 'off' ? ['repair is suspended', 'skein repair resume'] : null;
}

function suspended(facts: Facts): readonly Found<'failover-suspended'>[] {
  const found = suspension(facts);
  if (found === null) return [];
  return [
    {
      kind: 'failover-suspended',
      subject: clusterSubject(facts),
      text: `Instances will not fail over, because ${found[0]}.`,
      next: 'End that when your maintenance is over.',
      command: found[1],
    },
  ];
}

function manyDegraded(facts: Facts): readonly Found<'evacuation-held'>[] {
  const nodes = facts.state.list('nodes');
  const { length } = reportedAiling(nodes);
  if (length === 0 || ailingNodes(nodes).size > 0) return [];
  return [
    {
      kind: 'evacuation-held',
      subject: clusterSubject(facts),
      text: 'Instances are not moved off degraded nodes.',
      ...saying(
        `${length} nodes report being degraded at the same time; this may be a false alarm, so no instances are moved off them`,
      ),
      next: 'Look for a cause that those hosts have in common.',
      command: 'skein node list',
    },
  ];
}

export const entry = defineProblems({
  kinds: {
    'failover-held': {
      meaning: '[Mass-failure protection](repair.md#mass-failure-protection) holds failovers back.',
      remedy: 'Find out whether the hosts are down or only cut off.',
      severity: 'critical',
      alert_after_s: 0,
      code: 'ECLUSTERCFG',
      runbook: 'host-died',
    },
    'failover-suspended': {
      meaning: 'HA is disarmed, the watcher is paused, or repair is suspended in the whole cluster.',
      remedy: 'End that when the maintenance is over.',
      severity: 'warning',
      alert_after_s: maintenance_s,
      code: 'ECLUSTERCFG',
    },
    'evacuation-held': {
      meaning: 'So many nodes are [degraded](repair.md#degraded-nodes) that none is evacuated.',
      remedy: 'Look for a common cause.',
      severity: 'warning',
      alert_after_s: 0,
      code: 'ENODEHEALTH',
    },
  },
  find: (facts) => [...held(facts), ...suspended(facts), ...manyDegraded(facts)],
});
