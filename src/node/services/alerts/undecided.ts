/**
 * Decides whether the facts that an alert depends on are currently missing, in which case the alert stays
 * active. For example, the alert for a full pool is not resolved because its node has died. Pure.
 */

import type { Alert } from '../../../config/alerts/alert-schemas.ts';
import { jobInTheWay } from '../../cluster/ha/repair/delayed-repairs.ts';
import { type Facts, instanceState, isReachable, reportOf } from '../health/facts.ts';
import { probe_summaries } from '../health/probe-problems.ts';

export function isUndecided(facts: Facts, { kind, subject }: Pick<Alert, 'kind' | 'subject'>): boolean {
  const { state } = facts;
  if (kind === 'redundancy-lost') return facts.stranded === null && state.count('nodes') > 1;
  if (kind === 'site-unreachable' || kind === 'site-no-room') return !facts.sites && state.count('sites') > 0;
  if (kind === 'instance-down' || kind === 'instance-paused' || kind === 'instance-disk-full') {
    const [instance] = state.find('instances', `name ${subject.name}`);
    if (instance === undefined) return false;
    return jobInTheWay(facts.jobs, instance.uuid) !== null || instanceState(facts, instance) === 'unknown';
  }
  // A new leader has no reports yet, and a failed network between the nodes is known only from them.
  if (kind === 'path-failing' && subject.type === 'cluster')
    return state.list('nodes').some((one) => isReachable(facts, one) && !facts.live.has(one.uuid));
  const node =
    subject.type === 'node' ? state.list('nodes').find(({ name }) => name === subject.name) : undefined;
  if (node === undefined || node.offline) return false;
  if (kind === 'certificate-expiring') return !facts.certificates.has(node.uuid);
  if (kind in probe_summaries) return reportOf(facts, node) === undefined || node.returns !== undefined;
  return (
    ['pool-nearly-full', 'storage-failing', 'network-failing', 'nic-disconnected', 'clock-wrong'].includes(
      kind,
    ) && reportOf(facts, node) === undefined
  );
}
