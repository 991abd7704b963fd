/**
 * What the Raft log knows about the age of mirrored replicas
 * (docs/internals/mirror.md, "Replica generations"). A generation is a counter that is stored both with a
 * replica and in the Raft log. A replica is "outdated" while its storage does not show the recorded
 * generation. The owner is the instance's primary node.
 */

import type { Disk, DiskMirror, Instance, ReplicaFault, ReplicaGeneration } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import type { TableReader } from '../store/table-reader.ts';

type Reader = Pick<TableReader, 'get'>;

export function recordedGeneration(state: Reader, disk: string, node: string): ReplicaGeneration | undefined {
  return state.get('replica_generations', disk)?.replicas.find((replica) => replica.node === node);
}

export function faultOn(mirror: DiskMirror | undefined, node: string): ReplicaFault | undefined {
  return mirror?.outdated?.find((replica) => replica.node === node)?.fault;
}

/**
 * Whether the replica is missing or unreadable. Such a replica cannot be overwritten, and may be intact when
 * its storage returns.
 */
export const isAbsent = (fault: ReplicaFault | undefined): boolean =>
  fault === 'missing' || fault === 'unreadable';

/** The nodes whose replicas are in sync and not outdated. */
export function currentNodes(mirror: DiskMirror): readonly string[] {
  return mirror.outdated ? mirror.in_sync.filter((node) => !faultOn(mirror, node)) : mirror.in_sync;
}

/**
 * Whether the secondary left `in_sync` only because of a change of owner, and nothing has been written since.
 */
export function isUnwritten(state: Reader, { uuid, mirror }: Pick<Disk, 'uuid' | 'mirror'>): boolean {
  return mirror !== undefined && state.get('replica_generations', uuid)?.unwritten_in === mirror.epoch;
}

const fault_texts: Readonly<Record<ReplicaFault, string>> = {
  old: 'is an earlier copy',
  missing: 'is missing',
  unreadable: 'cannot be read',
  foreign: 'is a copy of another replica',
  unmarked: 'was replaced by a copy of unknown age',
};

export function faultText(state: Reader, { iv_name }: Disk, node: string, fault: ReplicaFault): string {
  return `the replica of ${iv_name} on node ${state.get('nodes', node)?.name ?? node} ${fault_texts[fault]}`;
}

/** Describes the instance's outdated replicas, on one node or on both. */
export function outdatedReplicas(state: Reader, { disks }: Instance, only_on?: string): readonly string[] {
  return disks
    .flatMap((uuid) => state.get('disks', uuid) ?? [])
    .flatMap((disk) =>
      (disk.mirror?.outdated ?? [])
        .filter(({ node }) => node === (only_on ?? node))
        .map(({ node, fault }) => faultText(state, disk, node, fault)),
    );
}

/**
 * Whether the owner's replica is outdated, or has failed while the one that was to take its place is
 * outdated.
 */
export function lacksCurrentPrimary(mirror: DiskMirror | undefined, owner: string): boolean {
  const relied_on = mirror?.own_failed ? [owner, ...mirror.in_sync] : [owner];
  return relied_on.some((node) => faultOn(mirror, node));
}

/**
 * Returns the nodes whose replicas an administrator may choose as the current ones. The list is empty unless
 * {@link lacksCurrentPrimary} is true for one of the disks.
 */
export function choosableNodes(state: Reader, { disks, owner }: Instance): readonly string[] {
  const mirrors = disks.flatMap((uuid) => state.get('disks', uuid)?.mirror ?? []);
  const { nodes = [] } = mirrors.find((mirror) => lacksCurrentPrimary(mirror, owner.node)) ?? {};
  return nodes.filter((node) => !mirrors.some((mirror) => isAbsent(faultOn(mirror, node))));
}

/**
 * Forgets the recorded generations of all the disk's replicas, except the one on the node `except`. Those
 * replicas are then accepted whatever they contain, and get new generations.
 */
export function forgetGenerations(draft: Draft, disk: string, except?: string): void {
  const record = draft.get('replica_generations', disk);
  if (record === undefined) return;
  const replicas = record.replicas.filter(({ node }) => node === except);
  draft.put('replica_generations', disk, { ...record, replicas });
}

/**
 * Records that nothing has been written in the disk's next epoch (the next value of `mirror.epoch`), if both
 * replicas have all writes now. The secondary replica then stays usable if the primary turns out to be
 * outdated. Call this just before a change of owner raises the epoch and leaves only the new owner in sync.
 */
export function noteUnwritten(draft: Draft, disk: Disk & { readonly mirror: DiskMirror }): void {
  const record = draft.get('replica_generations', disk.uuid);
  if (record !== undefined && (disk.mirror.in_sync.length > 1 || isUnwritten(draft, disk)))
    draft.put('replica_generations', disk.uuid, { ...record, unwritten_in: disk.mirror.epoch + 1 });
}

export function deleteDisk(draft: Draft, uuid: string): void {
  draft.delete('disks', uuid);
  if (draft.get('replica_generations', uuid)) draft.delete('replica_generations', uuid);
}
