/**
 * The commands on instance snapshots. A node is added to a snapshot's `copies` before it writes a volume, and
 * stays there until it has deleted its volumes. Thus a crash cannot leave behind a volume that the state does
 * not know of.
 */

import * as z from 'zod';
import { doubtOf } from '../copies/doubt.ts';
import * as is from '../field-schemas.ts';
import { checkEpoch } from '../instances/epoch.ts';
import { checkLevel, levelHas } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Disk, Instance, Node, Snapshot } from '../model.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { consistency, copyStatus, newSnapshot } from './snapshot-schemas.ts';
import {
  checkSnapshotName,
  isOnSharedStorage,
  nodesWith,
  snapshotsForbid,
  snapshotsOf,
} from './snapshots.ts';

function needSnapshot(draft: Draft, uuid: string): Snapshot {
  return draft.get('snapshots', uuid) ?? refuse('not-found', `there is no snapshot ${uuid}`);
}

function store(draft: Draft, snapshot: Snapshot): void {
  const is_gone = snapshot.status === 'removing' && Object.keys(snapshot.copies).length === 0;
  if (is_gone) draft.delete('snapshots', snapshot.uuid);
  else draft.put('snapshots', snapshot.uuid, snapshot);
}

/** It is evaluated before and after the disks are read, because reading can reveal a failure. */
function doubtMark(draft: Draft, instance: string): Pick<Snapshot, 'doubt'> {
  const is_known = levelHas(draft.cluster().feature_level, 'the mark of a doubtful copy');
  const doubt = is_known ? doubtOf(draft, draft.get('instances', instance)) : null;
  return doubt === null ? {} : { doubt };
}

export const snapshot_commands = {
  /** Records a snapshot that the instance's primary node is about to take. */
  'snapshot-add': command({
    level: 3,
    fields: { snapshot: newSnapshot, if_epoch: is.ordinal },
    apply(draft, { snapshot, if_epoch, time }): void {
      const instance = draft.instance(snapshot.instance);
      checkEpoch(instance, if_epoch);
      const wrong = checkSnapshotName(snapshot.name);
      if (wrong !== null) refuse('invalid', wrong);
      const others = snapshotsOf(draft, instance.uuid);
      if (others.some(({ name }) => name === snapshot.name) || draft.get('snapshots', snapshot.uuid))
        refuse('exists', `instance ${instance.name} already has a snapshot ${snapshot.name}`);
      if (others.length >= limits.snapshots_per_instance)
        refuse(
          'full',
          `instance ${instance.name} has reached the limit of ${limits.snapshots_per_instance} snapshots; remove one first`,
        );
      const copies = { [instance.owner.node]: 'partial' } as const;
      const { feature_level } = draft.cluster();
      if (snapshot.temporary) checkLevel('an exemption from a quota', feature_level);
      const is_known = levelHas(feature_level, 'a snapshot that is known to be of one instant');
      store(draft, {
        ...snapshot,
        ctime: time,
        status: 'creating',
        copies,
        ...doubtMark(draft, instance.uuid),
        ...(is_known && { one_instant: true }),
        ...(levelHas(feature_level, 'the order of snapshots') && { log_index: draft.index }),
      });
    },
  }),
  'snapshot-ready': command({
    level: 3,
    fields: { uuid: is.id, consistency, paused_ms: is.count },
    apply(draft, { uuid, consistency, paused_ms }): void {
      const snapshot = needSnapshot(draft, uuid);
      if (snapshot.status !== 'creating' || nodesWith(snapshot, 'complete').length === 0)
        refuse('stale', `snapshot ${snapshot.name} is not being created, or has no complete copy`);
      store(draft, {
        ...doubtMark(draft, snapshot.instance),
        ...snapshot,
        status: 'ready',
        consistency,
        paused_ms,
      });
    },
  }),
  /**
   * Sets the status of a node's copy of a snapshot. With null, the node reports that it has deleted a stale
   * copy. A stale copy cannot get another status, because its node may already be deleting it.
   */
  'snapshot-copy': command({
    level: 3,
    fields: { uuid: is.id, node: is.id, status: z.nullable(copyStatus) },
    apply(draft, { uuid, node, status }): void {
      const snapshot = draft.get('snapshots', uuid);
      const { [node]: before, ...others } = snapshot?.copies ?? {};
      if (status === null) {
        if (snapshot && before === 'stale') store(draft, { ...snapshot, copies: others });
        return;
      }
      if (status === 'stale' && before === undefined) return;
      const found = needSnapshot(draft, uuid);
      if (status !== 'stale' && (before === 'stale' || found.status === 'removing'))
        refuse(
          'in-use',
          `node ${draft.node(node).name} has not yet removed its old copy of snapshot ${found.name}`,
        );
      const is_last =
        before === 'complete' && status !== 'complete' && nodesWith(found, 'complete').length === 1;
      if (is_last)
        refuse('in-use', `node ${draft.node(node).name} has the only copy of snapshot ${found.name}`);
      store(draft, { ...found, copies: { ...others, [draft.node(node).uuid]: status } });
    },
  }),
  /**
   * Marks all copies of the snapshot as stale, so that their nodes delete them. The snapshot's record is
   * deleted with the last copy.
   */
  'snapshot-remove': command({ level: 3, fields: { uuid: is.id }, apply: applySnapshotRemove }),
};

/**
 * Starts the removal of a snapshot, or does nothing if it no longer exists. A complete snapshot on shared
 * storage is deleted by the instance's primary node.
 */
function applySnapshotRemove(draft: Draft, { uuid }: Pick<Snapshot, 'uuid'>): void {
  const snapshot = draft.get('snapshots', uuid);
  if (snapshot === undefined) return;
  const owner = draft.get('instances', snapshot.instance)?.owner.node;
  const by_owner = owner !== undefined && isOnSharedStorage(snapshot) && snapshot.status !== 'creating';
  const nodes = by_owner ? [owner] : Object.keys(snapshot.copies);
  const copies = Object.fromEntries(nodes.map((node) => [node, 'stale'] as const));
  store(draft, { ...snapshot, status: 'removing', copies });
}

export function removeSnapshotsOf(draft: Draft, instance: Instance): void {
  for (const snapshot of snapshotsOf(draft, instance.uuid)) applySnapshotRemove(draft, snapshot);
}

/**
 * Refuses a change that would separate disks from their snapshots (see {@link snapshotsForbid}). A standby
 * (the copy of an instance from another cluster) is exempt: it must follow its original, so it may lose
 * disks, and keeps their snapshots.
 */
export function refuseWithSnapshots(
  draft: Draft,
  instance: Instance,
  change: string,
  disks?: readonly string[],
): void {
  const is_standby = draft.get('site_replicas', instance.uuid)?.role === 'standby';
  if (disks && is_standby && levelHas(draft.cluster().feature_level, 'a snapshot of a removed disk')) return;
  const problem = snapshotsForbid(draft, instance, change, disks);
  if (problem !== null) refuse('in-use', problem);
}

/**
 * @throws a refusal if the instance's local disks would be separated from a snapshot by moving to this node
 */
export function needSnapshotsOn(draft: Draft, instance: Instance, node: Node): void {
  if (!levelHas(draft.cluster().feature_level, 'moving local snapshots'))
    refuseWithSnapshots(draft, instance, 'move its local disks');
  for (const { name, copies } of snapshotsOf(draft, instance.uuid))
    if (copies[node.uuid] !== 'complete')
      refuse(
        'in-use',
        `node ${node.name} has no complete copy of snapshot ${name} of instance ${instance.name}`,
      );
}

/**
 * Points the instance's snapshots at the disks that were re-created in place of its lost ones. A copy of a
 * snapshot on a surviving node can then be rolled back into the new disks.
 */
export function followNewDisks(draft: Draft, instance: Instance, disks: readonly Pick<Disk, 'uuid'>[]): void {
  for (const snapshot of snapshotsOf(draft, instance.uuid)) {
    const volumes = snapshot.volumes.map((volume) => ({
      ...volume,
      disk: disks[instance.disks.indexOf(volume.disk)]?.uuid ?? volume.disk,
    }));
    store(draft, { ...snapshot, volumes });
  }
}

/**
 * Forgets the snapshot copies of a node that is being removed from the cluster.
 * @throws a refusal if the node has the only complete copy of a snapshot
 */
export function forgetSnapshotCopies(draft: Draft, node: Node): void {
  for (const snapshot of draft.find('snapshots', `copy ${node.uuid}`)) {
    const { [node.uuid]: status, ...others } = snapshot.copies;
    const instance = draft.get('instances', snapshot.instance);
    const heir = instance && isOnSharedStorage(snapshot) ? { [instance.owner.node]: status! } : {};
    const after = { ...snapshot, copies: { ...others, ...heir } };
    if (status === 'complete' && nodesWith(after, 'complete').length === 0)
      refuse(
        'in-use',
        `node ${node.name} cannot be removed: it has the only copy of a snapshot; remove that first: skein snapshot remove ${instance?.name} ${snapshot.name}`,
      );
    store(draft, after);
  }
}
