/**
 * The results of comparing the two replicas of a disk. A difference prevents a migration and a resync, but
 * no failover.
 */

import { usesDiskGate } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { levelHas } from '../levels.ts';
import type { Disk, Instance } from '../model.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import type { TableReader } from '../store/table-reader.ts';
import { comparisonOutcome } from './disk-schemas.ts';
import type { ReplicaComparison } from './tables.ts';

type Reader = Pick<TableReader, 'get'>;

/**
 * Returns the last comparison of the disk's replicas. A result is ignored once the secondary replica has been
 * rebuilt or moved.
 */
export function comparisonOf(state: Reader, disk: Disk | undefined): ReplicaComparison | undefined {
  const found = disk && state.get('replica_comparisons', disk.uuid);
  return found?.since === disk?.mirror?.since ? found : undefined;
}

export const comparison_commands = {
  'mirror-compared': command({
    level: 5,
    fields: { disk: is.id, if_epoch: is.ordinal, outcome: comparisonOutcome },
    apply(draft, { disk: uuid, if_epoch: epoch, outcome, time }): void {
      const disk = draft.get('disks', uuid);
      if (disk?.mirror?.epoch !== epoch || disk.mirror.in_sync.length < 2)
        refuse('stale', `disk ${uuid} no longer has two replicas in sync in epoch ${epoch}`);
      for (const { disk: other } of [...draft.values('replica_comparisons')])
        if (!comparisonOf(draft, draft.get('disks', other))) draft.delete('replica_comparisons', other);
      const empty = {
        disk: uuid,
        since: disk.mirror.since,
        epoch,
        time: null,
        differs_at: null,
        error: null,
      };
      // A failed attempt does not disprove an earlier difference.
      const base = 'error' in outcome ? (comparisonOf(draft, disk) ?? empty) : { ...empty, time };
      draft.put('replica_comparisons', uuid, { ...base, ...outcome });
    },
  }),
};

/**
 * Returns the time of the last comparison of the instance's least recently compared disk, or null if one of
 * its disks has never been compared.
 */
export function lastCompared(state: Reader, { disks }: Instance): number | null {
  const times = disks.flatMap((uuid) => comparisonOf(state, state.get('disks', uuid))?.time ?? []);
  return times.length > 0 && times.length === disks.length ? Math.min(...times) : null;
}

export interface ComparisonProblem {
  readonly differs: boolean;
  readonly text: string;
  readonly remedy: string;
}

/** Says how to continue from the secondary replicas instead. */
function otherChoice(state: Reader, { name, disks, owner }: Instance): string {
  const mirrors = disks.flatMap((uuid) => state.get('disks', uuid)?.mirror ?? []);
  const node = state.get('nodes', mirrors[0]?.nodes.find((each) => each !== owner.node) ?? '');
  if (node === undefined) return '';
  if (mirrors.every(({ in_sync }) => in_sync.includes(node.uuid)))
    return ` Otherwise try the other replica with "skein instance failover ${name}".`;
  return ` Otherwise use the other replica, which lacks the latest writes: "skein instance failover --from-kept-replica -n ${node.name} ${name}".`;
}

/** The worst problem among the instance's disks. */
export function comparisonProblem(state: Reader, instance: Instance): ComparisonProblem | null {
  const { name, disks } = instance;
  let failure: ComparisonProblem | null = null;
  for (const [index, uuid] of disks.entries()) {
    const { differs_at = null, error = null } = comparisonOf(state, state.get('disks', uuid)) ?? {};
    if (differs_at !== null)
      return {
        differs: true,
        text: `the replicas of disk/${index} differ, first at byte ${differs_at}`,
        remedy: `Check the data in the guest. If it is good, run "skein instance replace-disks --on-secondary ${name}".${otherChoice(state, instance)}`,
      };
    if (error !== null)
      failure ??= {
        differs: false,
        text: `the replicas of disk/${index} could not be compared: ${error}`,
        remedy: `Check the storage of both nodes, then run "skein instance verify-disks ${name}".`,
      };
  }
  return failure;
}

/**
 * Returns the difference that makes either replica possibly the only good one, or null. The replicas of DRBD
 * can differ harmlessly, in pages that the guest changed while they were written.
 */
export function recordedDifference(state: Reader, instance: Instance): ComparisonProblem | null {
  const problem = usesDiskGate(instance.disk_template) ? comparisonProblem(state, instance) : null;
  return problem?.differs ? problem : null;
}

/**
 * Whether the commands of the Raft log protect replicas that differ. Below that level, only hosts and jobs
 * do.
 */
export const protectsDifferences = (draft: Draft): boolean =>
  levelHas(draft.cluster().feature_level, 'the protection of replicas that differ');

/** Keeps a difference when the same two replicas get a new `since`, which would otherwise void it. */
export function carryDifference(draft: Draft, disk: Disk, since: number): void {
  const found = comparisonOf(draft, disk);
  if (protectsDifferences(draft) && found?.differs_at != null)
    draft.put('replica_comparisons', disk.uuid, { ...found, since });
}

/** Forgets what was found in data that has been overwritten completely. */
export function forgetComparisons(draft: Draft, { disks }: Instance): void {
  if (!protectsDifferences(draft)) return;
  for (const uuid of disks)
    if (draft.get('replica_comparisons', uuid)) draft.delete('replica_comparisons', uuid);
}
