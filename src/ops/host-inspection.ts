/**
 * What a host finds when it inspects itself. It does that in the background and for `cluster verify`, and
 * sends the results with its lease renewals, outside of the Raft log.
 */
import type { NodeVerifyReport } from './verbs/host-verbs.ts';

/** What the host finds in its storage. The cost of this part grows with the number of disks. */
export type StorageFindings = Pick<
  NodeVerifyReport,
  'storage' | 'orphan_files' | 'missing_disks' | 'missing_detached' | 'free_mib'
>;

export type SetupFindings = Pick<
  NodeVerifyReport,
  | 'lacks'
  | 'hypervisors'
  | 'address_problems'
  | 'master_ip_problem'
  | 'certificate'
  | 'outdated_keeper'
  | 'state_hash_at'
>;

/** `time` is the host's wall-clock time of a result. A part is absent until its first result. */
export interface Inspection {
  readonly storage?: StorageFindings & { readonly time: number };
  readonly setup?: SetupFindings & { readonly time: number };
}

/**
 * The minimum free space in a storage directory. Disk images use space only as they are written, so a
 * directory can fill up while guests run.
 */
export const min_free_mib = 100;

/** Returns whether a directory, pool or volume group may be full, unshared or unusable. */
export function hasStorageFault({ storage = {}, free_mib, missing_disks }: StorageFindings): boolean {
  return (
    Object.values(free_mib).some((free) => free < min_free_mib) ||
    Object.values(storage).some(
      (one) => one.problem || one.not_shared_with || one.unseen || one.findings?.length,
    ) ||
    missing_disks.some(({ is_unknown }) => is_unknown)
  );
}

/** Extracts the inspection from an answer to `cluster verify`, which every release can give. */
export function inspectionIn(report: NodeVerifyReport): Required<Inspection> {
  const { storage, orphan_files, missing_disks, missing_detached, free_mib, wall_time: time } = report;
  const { lacks, hypervisors, address_problems, master_ip_problem, certificate, outdated_keeper } = report;
  return {
    storage: {
      time,
      orphan_files,
      missing_disks,
      free_mib,
      ...(storage && { storage }),
      ...(missing_detached && { missing_detached }),
    },
    setup: {
      time,
      hypervisors,
      state_hash_at: report.state_hash_at,
      ...(lacks && { lacks }),
      ...(address_problems && { address_problems }),
      ...(master_ip_problem && { master_ip_problem }),
      ...(certificate && { certificate }),
      ...(outdated_keeper && { outdated_keeper }),
    },
  };
}
