/**
 * The results of comparing the two replicas of a disk. A difference prevents a migration, but no failover.
 */
import * as is from '../field-schemas.ts';
import type { Disk, Instance } from '../model.ts';
import { command } from '../store/declare-command.ts';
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

/** The worst problem among the instance's disks. */
export function comparisonProblem(state: Reader, { name, disks }: Instance): ComparisonProblem | null {
  let failure: ComparisonProblem | null = null;
  for (const [index, uuid] of disks.entries()) {
    const { differs_at = null, error = null } = comparisonOf(state, state.get('disks', uuid)) ?? {};
    if (differs_at !== null)
      return {
        differs: true,
        text: `the replicas of disk/${index} differ, first at byte ${differs_at}`,
        remedy: `Check the data in the guest. If it is good, run "skein instance replace-disks --on-secondary ${name}".`,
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
