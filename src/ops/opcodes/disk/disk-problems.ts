/** Describes the disk problems of an instance, from the last report of its node. Pure. */

import type { StateView } from '../../../config/api.ts';
import { faultOn, outdatedReplicas } from '../../../config/disks/generations.ts';
import { switchedText, switchedTo } from '../../../config/disks/switched.ts';
import { outdatedPrimary } from '../../../config/ha/good-replica.ts';
import type { DiskMirror, Instance } from '../../../config/model.ts';
import { type Remark, remarkText } from '../../../errors/error-info.ts';
import type { Reason } from '../../../errors/reasons.ts';
import type { LiveNode } from '../../types.ts';
import { hangText } from './stalled-storage.ts';

/** @param live The latest report of the instance's primary node, or undefined if there is none. */
export function diskRemarks(
  state: Pick<StateView, 'get'>,
  instance: Instance,
  live: Pick<LiveNode, 'guests' | 'mirrors' | 'stuck_guests'> | undefined,
): readonly Remark[] {
  const name = (uuid: string): string => state.get('nodes', uuid)?.name ?? uuid;
  const guest = live?.guests.find(({ uuid }) => uuid === instance.uuid);
  const full = (guest?.full_disks ?? []).map((index) => `disk/${index}`);
  const hang = hangText(instance, name(instance.owner.node), live);
  const problems: Remark[] = hang === null ? [] : [hang];
  const add = (reason: Reason, text: string): void => void problems.push({ text, reason });
  if (guest?.full_disks !== undefined)
    add(
      'no-space',
      `is paused because there is no free space for ${full.join(' and ') || 'a disk'} on node ${name(instance.owner.node)}: ` +
        'it resumes automatically, without data loss, when space is available',
    );
  if (guest?.state_disk_failed)
    add(
      'storage-unavailable',
      `could not save its UEFI variables or its TPM on node ${name(instance.owner.node)}: check that node's storage, and migrate the instance`,
    );
  const outdated = outdatedPrimary(state, instance) ?? outdatedReplicas(state, instance).join(', and ');
  if (outdated !== '') add('replica-outdated', `has a replica that cannot be used: ${outdated}`);
  const secondary = state.get('nodes', switchedTo(state, instance) ?? '');
  if (secondary)
    return [...problems, `uses only its secondary replicas: ${switchedText(state, instance, secondary)}`];
  for (const [index, uuid] of instance.disks.entries()) {
    const problem = live?.mirrors?.find(({ disk }) => disk === uuid)?.problem;
    const { nodes = [], in_sync = [], own_failed } = state.get('disks', uuid)?.mirror ?? {};
    if (own_failed)
      add(
        'replica-out-of-sync',
        `had an I/O error on the replica of disk/${index} on node ${name(instance.owner.node)}: ` +
          (in_sync.length > 1
            ? 'it will not be started there again; fail it over to use the other replica'
            : 'no other replica is in sync'),
      );
    const behind = nodes.find((node) => !in_sync.includes(node));
    if (problem === undefined || behind === undefined) continue;
    if (faultOn(state.get('disks', uuid)?.mirror, behind) === 'missing') {
      add(
        'replica-outdated',
        `cannot resync disk/${index} to node ${name(behind)}: mount its storage, or run skein instance replace-disks -s ${instance.name}`,
      );
      continue;
    }
    add(
      'replica-out-of-sync',
      `has an out-of-sync secondary replica of disk/${index}, because node ${name(behind)} could not write it (${problem}): ` +
        'it resyncs automatically when that node can write again',
    );
  }
  return problems;
}

/** Returns only the texts of {@link diskRemarks}. */
export const diskProblems = (...args: Parameters<typeof diskRemarks>): readonly string[] =>
  diskRemarks(...args).map(remarkText);

/** Why a resync that is marked as stalled gets no further. */
export function stallText({ stall_cause }: { readonly stall_cause?: string }): string {
  return (
    stall_cause ??
    'it has made no progress for a minute or more; check the disks of both nodes, the network between them and the resync rate'
  );
}

/** The stalled resyncs that {@link diskProblems} does not explain. */
export function stalledResyncs(
  { disks }: Instance,
  live: Pick<LiveNode, 'mirrors'> | undefined,
): readonly string[] {
  return (live?.mirrors ?? [])
    .filter(({ disk, stalled, problem }) => stalled && problem === undefined && disks.includes(disk))
    .map((copy) => `has a stalled resync of disk/${disks.indexOf(copy.disk)}: ${stallText(copy)}`);
}

/**
 * Returns the fault that keeps preventing a secondary replica of the instance from syncing, according to the
 * primary node's report. Returns null if there is no such fault.
 */
export function lastingProblem(
  { disks }: Pick<Instance, 'disks'>,
  mirrorOf: (disk: string) => DiskMirror | undefined,
  live: Pick<LiveNode, 'mirrors'> | undefined,
): string | null {
  const found = live?.mirrors?.find(({ disk, keeps_failing }) => {
    const mirror = disks.includes(disk) ? mirrorOf(disk) : undefined;
    return mirror?.in_sync.length === 1 && mirror.since === keeps_failing;
  });
  return found?.problem ?? found?.stall_cause ?? null;
}
