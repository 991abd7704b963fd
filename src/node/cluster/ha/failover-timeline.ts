/** Pure functions that turn the record of a node failure into a timeline for display. */

import type { Failover, FailoverInstance, NodeEvent } from '../../../config/ha/failovers.ts';
import { nodeEventDetail } from '../../../errors/released-messages.ts';
import type { TimelineEntry } from '../../services/api/plan-types.ts';

const node_titles: Readonly<Record<NodeEvent['kind'], string>> = {
  lost: 'was declared lost',
  fenced: 'was fenced',
  rebooted: 'rebooted',
  returning: 'is reachable again',
  member: 'is healthy again',
};

/**
 * For each kind of evidence (proof that a guest no longer runs on its old node), the text that explains it.
 */
const fencing_methods: Readonly<Record<string, string>> = {
  horizon: 'its lease had expired',
  power: 'its BMC reported that it had no power',
  word: 'an operator confirmed that it was powered off',
  boot: 'it had rebooted, which ended its guests',
  released: 'it reported that it had stopped the guest',
};

const self_fencing =
  'a host that loses its lease stops its own HA-managed guests before the failover timeout';

/** Returns one timeline entry for the first use of each kind of evidence. */
function evidenceEntries({ node, instances }: Failover): TimelineEntry[] {
  const assignments = instances.flatMap(({ assigned }) => assigned ?? []).sort((a, b) => a.time - b.time);
  return Object.entries(fencing_methods).flatMap(([kind, method]) => {
    const first = assignments.find(({ evidence }) => evidence.kind === kind);
    if (!first) return [];
    const title = `${node} was known to be fenced, because ${method}`;
    const detail = kind === 'horizon' ? self_fencing : first.evidence.text;
    return [{ time: first.time, kind: 'evidence', title, detail, job: null }];
  });
}

function startEntries({ name, assigned, start }: FailoverInstance, node: string): TimelineEntry[] {
  if (start === null) return [];
  const { time, job, error } = start;
  if (error !== null)
    return [{ time, kind: 'failed', title: `${name} could not be restarted`, detail: error, job }];
  return [
    { time, kind: 'restarted', title: `${name} restarted on ${assigned?.node ?? node}`, detail: null, job },
  ];
}

export function failoverTimeline(failover: Failover): readonly TimelineEntry[] {
  const { node, last_heartbeat, events, instances } = failover;
  const heartbeat = {
    kind: 'heartbeat',
    title: `Last heartbeat from ${node}`,
    detail: null,
    job: null,
  } as const;
  return [
    ...(last_heartbeat === null ? [] : [{ ...heartbeat, time: last_heartbeat }]),
    ...events.map(({ time, kind, text }) => ({
      time,
      kind,
      title: `${node} ${node_titles[kind]}`,
      detail: nodeEventDetail(text),
      job: null,
    })),
    ...evidenceEntries(failover),
    ...instances.flatMap((instance) => startEntries(instance, node)),
  ].sort((a, b) => a.time - b.time);
}
