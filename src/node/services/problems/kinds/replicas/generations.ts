/**
 * Reports replicas of mirrored disks that are missing or outdated, for example because an earlier copy was
 * restored, or that were so a short time ago.
 */
import { faultText, outdatedReplicas } from '../../../../../config/disks/generations.ts';
import { outdatedPrimary } from '../../../../../config/ha/good-replica.ts';
import { timeScale } from '../../../../../config/ha/ha-settings.ts';
import { aboutInstance, type Facts } from '../../facts.ts';
import { defineProblems, type Found, recent_s, sentence } from '../../problem.ts';

function find({ state, cluster, wall_s }: Facts): readonly Found<'replica-outdated'>[] {
  const findings = new Map<string, Found<'replica-outdated'>>();
  for (const { disk: uuid, last_fault } of state.list('replica_generations')) {
    const disk = last_fault && state.get('disks', uuid);
    const instance = disk && state.get('instances', disk.instance);
    if (!last_fault || !disk || !instance) continue;
    const { node, fault, time } = last_fault;
    if ((findings.get(instance.uuid)?.since ?? 0) > time) continue;
    const present = outdatedReplicas(state, instance).join(', and ');
    // Keep reporting a repaired fault for a while. The repair may finish before the alerts are next reviewed,
    // and an administrator must still learn of the cause.
    if (present === '' && Math.abs(wall_s - time) >= recent_s * timeScale(cluster)) continue;
    const blocked = outdatedPrimary(state, instance);
    findings.set(instance.uuid, {
      ...aboutInstance(instance),
      kind: 'replica-outdated',
      severity: blocked === null ? 'warning' : 'critical',
      text: `A replica of ${instance.name} ${present === '' ? 'was' : 'is'} outdated or missing.`,
      detail: sentence('Finding', blocked ?? (present || faultText(state, disk, node, fault))),
      next: 'Check whether the storage of that node was restored, replaced or left unmounted.',
      since: time,
    });
  }
  return [...findings.values()];
}

export const entry = defineProblems({
  kinds: {
    'replica-outdated': {
      meaning:
        'A replica is missing or was replaced by another copy, or that was found in the last 10 minutes. It is critical for a primary replica.',
      remedy: 'Mount the right storage, or replace the replica.',
      severity: 'warning',
      alert_after_s: 0,
      code: 'EINSTANCEFAULTYDISK',
      runbook: 'outdated-replica',
      // While the fault lasts, `disk-faults.ts` adds an error to the problem.
      verify_as: 'NOTICE',
    },
  },
  find,
});
