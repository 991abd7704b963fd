/**
 * The commands that record which replicas of a mirrored disk are in sync (docs/internals/mirror.md). The
 * owner is the node that runs the instance. An epoch is a counter that requests carry, so that outdated
 * requests can be refused. The commands follow these rules:
 *
 * - The owner's replica is always in sync.
 * - A command that marks a replica out of sync also raises the disk's epoch.
 * - A replica is marked in sync only in the epoch in which it was resynchronized.
 * - A replica is never marked out of sync in favour of one that has failed.
 *
 * apply-switch.ts has the only exception to the first two rules.
 */

import * as z from 'zod';
import { checkDifference, checkSecondary } from '../copies/secondary.ts';
import { isReplicated, usesDrbd } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { contestedCopy, openChoice } from '../ha/good-replica.ts';
import { checkLevel, levelHas } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Disk, DiskMirror, Instance, Node } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { releaseAside, setAside, setAsideStatus } from './apply-aside.ts';
import { checkDrbdDisks } from './apply-drbd.ts';
import { formerReplicas, releaseIfInSync } from './apply-kept.ts';
import { carryDifference } from './comparisons.ts';
import { withReplicaOn } from './drbd.ts';
import { faultOn, faultText, forgetGenerations, noteUnwritten } from './generations.ts';
import { isKeptOn, isReusable } from './kept-replicas.ts';
import { isSwitched } from './switched.ts';

type MirroredDisk = Disk & { readonly mirror: DiskMirror };

/**
 * A recovery from a lost quorum (`cluster recover`) raises epochs by this much. It is more than a disk or an
 * instance can have used in the Raft log entries that the recovered host has missed.
 */
export const epochs_per_generation = 1_000_000;

const disksInEpoch = z
  .array(z.strictObject({ uuid: is.id, if_epoch: is.ordinal }))
  .min(1)
  .max(limits.disks_per_instance);

export const mirror_commands = {
  /**
   * Marks the secondary replicas of these disks out of sync, and raises each disk's epoch. The command is
   * refused unless the instance and every disk are in the given epochs.
   */
  'mirror-alone': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      disks: disksInEpoch,
      /**
       * Marks these disks as `activated`: an administrator may write to them while the instance is stopped.
       * If this is omitted, that mark is cleared.
       */
      activated: z.exactOptional(z.literal(true)),
    },
    apply(draft, command): void {
      const instance = inEpoch(draft, command.uuid, command.if_epoch);
      checkSecondary(draft, instance, 'outdate');
      const { activated } = command;
      if (activated) checkLevel('syncing a stopped instance', draft.cluster().feature_level);
      for (const { uuid, if_epoch } of command.disks) {
        const disk = diskOf(draft, instance, uuid, if_epoch);
        const { activated: _before, ...known } = disk.mirror;
        const mirror = { ...known, ...(activated && { activated }) };
        putAlone(draft, { ...disk, mirror }, instance.owner.node, command.time);
      }
    },
  }),
  /**
   * Records that both replicas of these disks are identical, because the guest was paused with no write in
   * flight and has then stopped.
   */
  'mirror-even': command({
    level: 1,
    fields: { uuid: is.id, if_epoch: is.ordinal, disks: disksInEpoch },
    apply(draft, command): void {
      const instance = inEpoch(draft, command.uuid, command.if_epoch);
      for (const { uuid, if_epoch } of command.disks) {
        const disk = diskOf(draft, instance, uuid, if_epoch);
        if (disk.mirror.in_sync.length < 2)
          refuse('invalid', `${disk.iv_name} of ${instance.name} has only one replica in sync: expected two`);
        draft.put(
          'disks',
          disk.uuid,
          touched({ ...disk, mirror: { ...disk.mirror, even: true } }, command.time),
        );
      }
    },
  }),
  /** The owner's replica of this disk has returned an I/O error. */
  'mirror-failed': command({
    level: 1,
    fields: { uuid: is.id, if_epoch: is.ordinal, disk: is.id },
    apply(draft, command): void {
      const instance = inEpoch(draft, command.uuid, command.if_epoch);
      // The disk's epoch is not checked, because the failure is a fact regardless of which replicas are in
      // sync now.
      const disk = diskOf(draft, instance, command.disk, null);
      const { even: _not_known, ...known } = disk.mirror;
      draft.put(
        'disks',
        disk.uuid,
        touched({ ...disk, mirror: { ...known, own_failed: true } }, command.time),
      );
    },
  }),
  /**
   * Marks both replicas in sync: both have every acknowledged write, and in this epoch no write is
   * acknowledged before both have it.
   */
  'mirror-in-sync': command({
    level: 1,
    fields: { uuid: is.id, if_epoch: is.ordinal, disk: is.id, if_disk_epoch: is.ordinal },
    apply(draft, command): void {
      const instance = inEpoch(draft, command.uuid, command.if_epoch);
      const disk = diskOf(draft, instance, command.disk, command.if_disk_epoch);
      if (disk.mirror.nodes.length < 2)
        refuse('invalid', `${disk.iv_name} of ${instance.name} has no secondary replica`);
      if (isSwitched(disk.mirror, instance.owner.node)) checkSecondary(draft, instance, 'outdate');
      const { even: _written_since, activated: _by_a_guest, ...known } = disk.mirror;
      const mirror = { ...known, in_sync: known.nodes };
      draft.put('disks', disk.uuid, touched({ ...disk, mirror }, command.time));
      releaseIfInSync(draft, instance, command.time);
    },
  }),
  /**
   * Moves the secondary replicas of all the instance's disks to `node`, or drops them if that is null. The
   * new replicas start out of sync.
   */
  'mirror-secondary': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      node: z.nullable(is.id),
      /**
       * Which former replicas are kept until the new ones are in sync (see apply-kept.ts). By default none
       * are kept.
       */
      keep: z.exactOptional(z.enum(['all', 'earlier'])),
      /** The secondary node sets its replicas aside instead of deleting them (see apply-aside.ts). */
      aside: z.exactOptional(z.literal(true)),
    },
    apply(draft, command): void {
      const instance = inEpoch(draft, command.uuid, command.if_epoch);
      if (command.keep) checkLevel('a kept replica', draft.cluster().feature_level);
      // After a recovery, an administrator may have to choose between a failed primary replica and a possibly
      // outdated secondary. Replacing the secondary is one of the two choices, so it is allowed then.
      // Automatic repair never makes that choice.
      checkSecondary(draft, instance, 'discard');
      const is_chosen = command.node === null || !command.keep || openChoice(draft, instance) !== null;
      if (!is_chosen) checkDifference(draft, instance, 'drop');
      const { owner } = instance;
      const node = command.node === null ? null : draft.node(command.node);
      if (node !== null) checkHolder(node);
      if (node?.uuid === owner.node)
        refuse(
          'invalid',
          `instance ${instance.name} has ${node.name} as its primary node; the secondary replica needs a different node`,
        );
      if (!command.keep) releaseAside(draft, instance);
      if (command.aside) setAside(draft, instance, command.time);
      // A new secondary does not make a failed primary replica good. Only the user can vouch for it.
      const keeps_failure =
        !is_chosen && levelHas(draft.cluster().feature_level, 'a failure that outlasts a replacement');
      for (const disk of mirroredDisks(draft, instance)) {
        const nodes = node === null ? [owner.node] : [owner.node, node.uuid];
        // While the node is still removing its old replica, it could delete the newly created one by mistake.
        if (node !== null && disk.mirror.stale?.includes(node.uuid) === true && !isReusable(disk, node.uuid))
          refuse(
            'in-use',
            `node ${node.name} has not yet removed its old replica of ${disk.iv_name} of ${instance.name}`,
          );
        const epoch = disk.mirror.epoch + 1;
        const mirror: DiskMirror = {
          nodes,
          epoch,
          in_sync: [owner.node],
          since: epoch,
          ...formerReplicas(disk, instance.name, nodes, command.keep, command.time),
          ...(disk.mirror.activated && { activated: true }),
          ...(keeps_failure && disk.mirror.own_failed && { own_failed: true }),
        };
        const moves = node !== null && usesDrbd(disk.dev_type);
        const logical_id = moves ? withReplicaOn(disk.logical_id, node.uuid, owner.node) : disk.logical_id;
        const after = { ...disk, logical_id, mirror };
        checkDrbdDisks(draft, [after]);
        forgetGenerations(draft, disk.uuid, owner.node);
        draft.put('disks', disk.uuid, touched(after, command.time));
      }
    },
  }),
  /**
   * Records that the node has deleted its former replica of the disk, or has set it aside. Does nothing if it
   * had none, if the replica is to be kept, or if the disk is gone.
   */
  'mirror-copy-gone': command({
    level: 1,
    fields: { disk: is.id, node: is.id },
    apply(draft, { disk: uuid, node, time }): void {
      const disk = draft.get('disks', uuid);
      if (disk?.mirror?.stale?.includes(node) !== true || isKeptOn(disk.mirror, node)) return;
      const aside = draft.get('aside_replicas', uuid);
      if (aside?.node === node && aside.status === 'returning') return;
      if (aside?.node === node && aside.status === 'leaving') setAsideStatus(draft, aside, 'kept');
      const { stale, ...rest } = disk.mirror;
      const left = stale.filter((other) => other !== node);
      const mirror = left.length === 0 ? rest : { ...rest, stale: left };
      draft.put('disks', uuid, touched({ ...disk, mirror }, time));
    },
  }),
};

/**
 * Updates the mirrored disks when `node` becomes the instance's owner. Normally only that node's replicas
 * stay in sync. After a migration (`together`), both stay in sync, because the guest is paused and its writes
 * are on both nodes. If the new owner later has to continue without the secondary, it first marks that
 * replica out of sync. Replicas that are known to be identical (`even`) stay in sync for the same reason.
 * @throws a refusal unless every mirrored disk of the instance has a replica on that node that is in sync
 */
export function promoteMirrors(
  draft: Draft,
  instance: Instance,
  node: Node,
  together: boolean,
  time: number,
): void {
  checkCopies(draft, instance, node);
  const stays = node.uuid === instance.owner.node;
  if (stays) checkSecondary(draft, instance, 'outdate');
  for (const disk of mirroredDisks(draft, instance)) {
    const { own_failed, ...sound } = disk.mirror;
    // With DRBD, the owner itself reports when it continues without the secondary. Until then, the secondary
    // can take over if the start fails.
    const keeps_peer = together || (stays && usesDrbd(disk.dev_type) && disk.mirror.in_sync.length > 1);
    if (!own_failed && !keeps_peer && !disk.mirror.even) noteUnwritten(draft, disk);
    if (own_failed && !stays) putAlone(draft, { ...disk, mirror: sound }, node.uuid, time);
    else if (!keeps_peer && disk.mirror.even === undefined) putAlone(draft, disk, node.uuid, time);
    else {
      const mirror = { ...disk.mirror, epoch: disk.mirror.epoch + 1 };
      draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
    }
  }
}

/**
 * @throws a refusal unless every mirrored disk of the instance has a replica on that node that is in sync and
 * usable
 */
export function checkCopies(draft: Draft, instance: Instance, node: Node): void {
  for (const disk of mirroredDisks(draft, instance)) {
    const { mirror, iv_name } = disk;
    const fault = node.uuid !== instance.owner.node && faultOn(mirror, node.uuid);
    if (fault)
      refuse('invalid', `instance ${instance.name} cannot move: ${faultText(draft, disk, node.uuid, fault)}`);
    if (mirror.in_sync.includes(node.uuid)) continue;
    const known = mirror.in_sync.map((uuid) => draft.get('nodes', uuid)?.name ?? uuid);
    refuse(
      'invalid',
      `instance ${instance.name} cannot move to node ${node.name}: its ${iv_name} is in sync only on ${known.join(' and ')}`,
    );
  }
}

/**
 * Checks the replica nodes and the initial mirror state of a new disk, and refuses the command if they are
 * invalid.
 */
export function checkNewMirror(
  draft: Draft,
  disk: Pick<Disk, 'uuid' | 'dev_type' | 'mirror'>,
  primary_node: string,
): void {
  const { mirror } = disk;
  if ((mirror !== undefined) !== isReplicated(disk.dev_type))
    refuse(
      'invalid',
      `disk ${disk.uuid} has template ${shown(disk.dev_type)}: a disk has replica nodes if, and only if, its template is replicated`,
    );
  if (mirror === undefined) return;
  const [first, second] = mirror.nodes;
  if (first !== primary_node || second === undefined || second === primary_node)
    refuse(
      'invalid',
      `disk ${disk.uuid} has replicas on ${shown(mirror.nodes)}: expected the primary node, then a different one`,
    );
  if (
    mirror.epoch !== 1 ||
    mirror.since !== 1 ||
    mirror.in_sync.length !== 1 ||
    mirror.in_sync[0] !== primary_node
  )
    refuse(
      'invalid',
      `disk ${disk.uuid} begins as ${shown(mirror)}: expected epoch 1 and only the primary replica in sync`,
    );
  checkHolder(draft.node(second!));
}

/**
 * Updates all mirrored disks after a cluster recovery. The lost voters may have marked a replica out of sync
 * without this node knowing, so the epochs skip ahead to values that were never used. Only the owners'
 * replicas stay in sync, until the others are resynchronized. An instance that has switched to its secondary
 * replicas (see switched.ts) stays switched.
 */
export function recoverMirrors(draft: Draft, survivor: string, time: number): void {
  for (const disk of [...draft.values('disks')]) {
    const { mirror } = disk;
    const owner = draft.get('instances', disk.instance)?.owner;
    if (mirror === undefined || owner === undefined) continue;
    const { even: _not_known, doubted, ...rest } = mirror;
    const is_doubted = doubted === true || mirror.in_sync.length > 1;
    const known: DiskMirror = is_doubted ? { ...rest, doubted: true } : rest;
    const epoch = mirror.epoch + epochs_per_generation;
    // It is also unknown which replica the owner's was last paired with, so `since` is reset to force a full
    // resync.
    const changes = {
      epoch,
      since: epoch,
      in_sync: isSwitched(mirror, owner.node) ? mirror.in_sync : [owner.node],
    };
    carryDifference(draft, disk, epoch);
    draft.put('disks', disk.uuid, touched({ ...disk, mirror: { ...known, ...changes } }, time));
  }
  endDoubts(draft, survivor, time);
}

/**
 * Returns the UUID of the secondary node if, for all these disks, its replica was in sync before a cluster
 * recovery but may be out of date now ({@link DiskMirror.doubted}). Otherwise returns null.
 */
export function doubtedCopy(disks: readonly Pick<Disk, 'mirror'>[]): string | null {
  if (!disks.every(({ mirror }) => mirror?.doubted)) return null;
  const mirror = disks[0]?.mirror;
  return mirror?.nodes.find((node) => !mirror.in_sync.includes(node)) ?? null;
}

/**
 * Makes the `doubted` replicas on `node` the only ones in sync. These may be out of date after a recovery, so
 * only an administrator can request this.
 * @throws a refusal unless that node has such replicas of all the instance's disks
 */
export function promoteDoubted(draft: Draft, instance: Instance, node: Node, time: number): void {
  const disks = mirroredDisks(draft, instance);
  if (doubtedCopy(disks) !== node.uuid)
    refuse(
      'invalid',
      `instance ${instance.name} cannot move to node ${node.name}: the replicas there must have been in sync when the cluster was recovered, and the primary node must have been unreachable since`,
    );
  for (const disk of disks) {
    const { own_failed: _of_the_former, ...mirror } = disk.mirror;
    putAlone(draft, { ...disk, mirror }, node.uuid, time);
  }
}

/**
 * Clears `doubted` on the disks of an owner that is seen again after a recovery. The owner then overwrites
 * the secondary replicas, which are unusable until that is done. The mark stays if one of the owner's own
 * replicas has failed.
 */
export function endDoubts(draft: Draft, owner_node: string, time: number): void {
  for (const disk of copiesOn(draft, owner_node)) {
    if (disk.mirror?.doubted !== true || draft.instance(disk.instance).owner.node !== owner_node) continue;
    if (contestedCopy(draft.instance(disk.instance), (uuid) => draft.get('disks', uuid)) !== null) continue;
    const { doubted: _over, ...mirror } = disk.mirror;
    draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
  }
}

/** Returns the mirrored disks that have a replica on the node. They prevent its removal from the cluster. */
export function copiesOn(draft: Draft, node_uuid: string): readonly Disk[] {
  return draft.find('disks', `copy ${node_uuid}`);
}

function checkHolder(node: Node): void {
  if (node.offline) refuse('denied', `node ${node.name} is offline`);
  if (!node.vm_capable) refuse('denied', `node ${node.name} is not vm_capable`);
}

/** Marks all secondary replicas of the instance out of sync. */
export function leaveOwnerAlone(draft: Draft, instance: Instance, time: number): void {
  for (const disk of mirroredDisks(draft, instance)) putAlone(draft, disk, instance.owner.node, time);
}

function putAlone(draft: Draft, disk: MirroredDisk, node: string, time: number): void {
  const { even: _over, doubted: _decided, ...known } = disk.mirror;
  const mirror: DiskMirror = { ...known, epoch: known.epoch + 1, in_sync: [node] };
  draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
}

function mirroredDisks(draft: Draft, instance: Instance): readonly MirroredDisk[] {
  return instance.disks.flatMap((uuid) => {
    const disk = draft.get('disks', uuid);
    return disk?.mirror === undefined ? [] : [{ ...disk, mirror: disk.mirror }];
  });
}

function inEpoch(draft: Draft, uuid: string, if_epoch: number): Instance {
  const instance = draft.instance(uuid);
  if (instance.owner.epoch !== if_epoch)
    refuse('stale', `instance ${instance.name} is in epoch ${instance.owner.epoch}: expected ${if_epoch}`);
  return instance;
}

function diskOf(draft: Draft, instance: Instance, uuid: string, if_epoch: number | null): MirroredDisk {
  const disk = mirroredDisks(draft, instance).find((candidate) => candidate.uuid === uuid);
  if (disk === undefined)
    return refuse('not-found', `instance ${instance.name} has no mirrored disk ${uuid}`);
  if (if_epoch !== null && disk.mirror.epoch !== if_epoch)
    refuse(
      'stale',
      `disk ${uuid} of ${instance.name} is in epoch ${disk.mirror.epoch}: expected ${if_epoch}`,
    );
  return disk;
}
