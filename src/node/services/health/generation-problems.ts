/**
 * Reports replicas of mirrored disks that are missing or outdated, for example because an earlier copy was
 * restored, or that were so a short time ago. This file does no I/O.
 */
import { faultText, outdatedReplicas } from '../../../config/disks/generations.ts';
import { outdatedPrimary } from '../../../config/ha/good-replica.ts';
import { timeScale } from '../../../config/ha/ha-settings.ts';
import { type Facts, type Finding, sentence } from './facts.ts';
import { aboutInstance, recent_s } from './instance-problems.ts';

export function generationProblems({ state, cluster, wall_s }: Facts): readonly Finding[] {
  const findings = new Map<string, Finding>();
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
      id: `replica-outdated/${instance.name}`,
      kind: 'replica-outdated',
      severity: blocked === null ? 'warning' : 'critical',
      text: `A replica of ${instance.name} ${present === '' ? 'was' : 'is'} outdated or missing.`,
      detail: sentence('Finding', blocked ?? (present || faultText(state, disk, node, fault))),
      next: 'Check whether the storage of that node was restored, replaced or left unmounted.',
      since: time,
      alert_after_s: 0,
    });
  }
  return [...findings.values()];
}
