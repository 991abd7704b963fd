/**
 * Pure functions that compare what the nodes report about Ceph and shared directories
 * (docs/internals/hung-storage.md).
 */
import type { StateView } from '../../../config/api.ts';
import { templateOf } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import { poolOnNode } from '../../../config/storage/pools.ts';
import type { LiveNode } from '../../types.ts';

type Report = Pick<LiveNode, 'shared_storage'> | undefined;

/** The key of Ceph in `shared_storage`. That of a shared directory is its path. */
export const ceph_key = 'ceph';

/** Returns the keys of the shared storage that holds the instance's disks. */
export function sharedKeys(
  state: Pick<StateView, 'get'>,
  { disk_template, disks, owner }: Instance,
): readonly string[] {
  const { evicts_clients, pool } = templateOf(disk_template);
  if (pool !== 'shared-dir') return evicts_clients ? [ceph_key] : [];
  return disks
    .flatMap((uuid) => state.get('disks', uuid) ?? [])
    .flatMap((disk) => poolOnNode(state, disk, owner.node)?.location ?? []);
}

/** Returns the node's problem with the storage, if it has had one for a minute. */
export function lastingFailure(report: Report, key: string): string | undefined {
  const { problem, is_lasting } = report?.shared_storage?.[key] ?? {};
  return is_lasting ? problem : undefined;
}

/**
 * Whether the storage has worked on the node for a minute. One good result would not show that another node
 * is at fault, because storage that has failed for all nodes returns to one of them first.
 */
export function keepsWorking(report: Report, key: string): boolean {
  const result = report?.shared_storage?.[key];
  return result?.is_lasting === true && result.problem === undefined;
}

/** Returns the shared directories that have been hanging on the node for a minute. */
export function hungShares(report: Report): readonly string[] {
  return Object.keys(report?.shared_storage ?? {}).filter(
    (key) => key !== ceph_key && lastingFailure(report, key),
  );
}

/**
 * Returns why a node is no place for a guest that leaves a host with lost storage, worded to follow the
 * node's name, or null.
 * @param needed The keys of the storage for which the guest is restarted, or none if it migrates.
 */
export function whyNoBetter(report: Report, needed: readonly string[]): string | null {
  if (needed.length === 0) return hungShares(report).length > 0 ? 'has a share that hangs' : null;
  const key = needed.find((each) => !keepsWorking(report, each));
  return key === undefined
    ? null
    : `has not reached ${key === ceph_key ? 'Ceph' : key} throughout the last minute`;
}
