/**
 * Mirrored disks: which copies count. The rules of this file (docs/internals/mirror.md): the owner's copy
 * always counts; whatever takes a copy out of the set raises the disk's epoch in the same entry, so that
 * whoever acts under the old one is refused; a copy comes into the set under the epoch in which it was
 * brought up to date, and under no other; none leaves it in favour of one that has failed. apply-switch.ts
 * has the one exception to the first two rules.
 */

import * as z from 'zod';
import { isReplicated, usesDrbd } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { contestedCopy, openChoice, outdatedPrimary, soundNodeIn } from '../ha/good-replica.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Disk, DiskMirror, Instance, Node } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { checkDrbdDisks } from './apply-drbd.ts';
import { formerReplicas, releaseIfInSync } from './apply-kept.ts';
import { withReplicaOn } from './drbd.ts';
import { faultOn, faultText, forgetGenerations, noteUnwritten } from './generations.ts';
import { isKeptOn, isReusable } from './kept-replicas.ts';
import { isSwitched, switchedText, switchedTo } from './switched.ts';

type MirroredDisk = Disk & { readonly mirror: DiskMirror };

/** More than a disk, or an instance, can have had since the last entry that a recovered host knows. */
export const epochs_per_generation = 1_000_000;

const disksInEpoch = z
  .array(z.strictObject({ uuid: is.id, if_epoch: is.ordinal }))
  .min(1)
  .max(limits.disks_per_instance);

export const mirror_commands = {
  /**
   * Only the owner's replicas of these disks are in sync from now on, each under a new epoch. Refused unless
   * the instance and every disk are in the epochs named.
   */
  'mirror-alone': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      disks: disksInEpoch,
      /** Sets `activated` of these disks. Without it, that mark is cleared. */
      activated: z.exactOptional(z.literal(true)),
    },
    apply(draft, command): void {
      const instance = inEpoch(draft, command.uuid, command.if_epoch);
      keepSoundCopy(draft, instance);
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
   * Both replicas of these disks are identical: the guest was paused with no write in flight, and has
   * stopped.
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
      // It is so whichever copies count by now.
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
   * Both replicas have every acknowledged write, and in this epoch no write is acknowledged before both have
   * it.
   */
  'mirror-in-sync': command({
    level: 1,
    fields: { uuid: is.id, if_epoch: is.ordinal, disk: is.id, if_disk_epoch: is.ordinal },
    apply(draft, command): void {
      const instance = inEpoch(draft, command.uuid, command.if_epoch);
      const disk = diskOf(draft, instance, command.disk, command.if_disk_epoch);
      if (disk.mirror.nodes.length < 2)
        refuse('invalid', `${disk.iv_name} of ${instance.name} has no secondary replica`);
      if (isSwitched(disk.mirror, instance.owner.node)) keepSoundCopy(draft, instance);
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
      /** Which former replicas are kept until the new ones are in sync (apply-kept.ts). Absent: none. */
      keep: z.exactOptional(z.enum(['all', 'earlier'])),
    },
    apply(draft, command): void {
      const instance = inEpoch(draft, command.uuid, command.if_epoch);
      if (command.keep) checkLevel('a kept replica', draft.cluster().feature_level);
      const outdated = outdatedPrimary(draft, instance);
      if (outdated !== null) refuse('denied', outdated);
      // This is one of the two answers; repair never gives it.
      if (openChoice(draft, instance) === null) keepSoundCopy(draft, instance);
      const { owner } = instance;
      const node = command.node === null ? null : draft.node(command.node);
      if (node !== null) checkHolder(node);
      if (node?.uuid === owner.node)
        refuse(
          'invalid',
          `instance ${instance.name} has ${node.name} as its primary node; the secondary replica needs a different node`,
        );
      for (const disk of mirroredDisks(draft, instance)) {
        const nodes = node === null ? [owner.node] : [owner.node, node.uuid];
        // What it removes may be what was made for this.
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
  /** The node has removed its stale replica of the disk. Does nothing if it had none, or the disk is gone. */
  'mirror-copy-gone': command({
    level: 1,
    fields: { disk: is.id, node: is.id },
    apply(draft, { disk: uuid, node, time }): void {
      const disk = draft.get('disks', uuid);
      if (disk?.mirror?.stale?.includes(node) !== true || isKeptOn(disk.mirror, node)) return;
      const { stale, ...rest } = disk.mirror;
      const left = stale.filter((other) => other !== node);
      const mirror = left.length === 0 ? rest : { ...rest, stale: left };
      draft.put('disks', uuid, touched({ ...disk, mirror }, time));
    },
  }),
};

/**
 * Before the owner's copies are to count alone, after which the others are overwritten with them, or removed.
 * @throws a refusal if one of them has failed, and the other has everything, or had until a recovery
 */
export function keepSoundCopy(draft: Draft, instance: Instance): void {
  const choice = openChoice(draft, instance);
  if (choice !== null) refuse('denied', choice);
  const sound = soundNodeIn(draft, instance);
  if (sound === null) return;
  if (switchedTo(draft, instance) !== null) refuse('denied', switchedText(draft, instance, sound));
  refuse(
    'denied',
    outdatedPrimary(draft, instance) ??
      `a disk of instance ${instance.name} has failed on its primary node, and the only good replica is on node ${sound.name}; fail the instance over first, or mark ${sound.name} offline`,
  );
}

/**
 * The instance gets an owner: only that one's copies count from here on. Of one that was migrated,
 * `together`, all count that did: its guest stands still, and what it wrote is on both. The new owner says
 * that it goes on alone before it does. Copies that are the same stay so, for the same reason.
 * @throws a refusal unless every mirrored disk of the instance has a copy there that counts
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
  if (stays) keepSoundCopy(draft, instance);
  for (const disk of mirroredDisks(draft, instance)) {
    const { own_failed, ...sound } = disk.mirror;
    // DRBD's owner reports by itself when it goes on alone. Until then the secondary can take over if the
    // start fails.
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

/** @throws a refusal unless every mirrored disk of the instance has a copy on that node that counts */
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

/** What is wrong with where a new disk of this instance is kept, if anything, is refused. */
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
 * What the lost voters decided last is not known here: a copy may have left the set, under epochs that are
 * not used again. Only owners' copies count until they are brought up to date. A switched instance stays
 * switched.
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
    // Nor with which other copy the owner's was a pair: all is copied anew.
    const changes = {
      epoch,
      since: epoch,
      in_sync: isSwitched(mirror, owner.node) ? mirror.in_sync : [owner.node],
    };
    draft.put('disks', disk.uuid, touched({ ...disk, mirror: { ...known, ...changes } }, time));
  }
  endDoubts(draft, survivor, time);
}

/** The node whose copies of all these disks are {@link DiskMirror.doubted}; null: there is none. */
export function doubtedCopy(disks: readonly Pick<Disk, 'mirror'>[]): string | null {
  if (!disks.every(({ mirror }) => mirror?.doubted)) return null;
  const mirror = disks[0]?.mirror;
  return mirror?.nodes.find((node) => !mirror.in_sync.includes(node)) ?? null;
}

/**
 * On a person's word only the doubted copies count from here on.
 * @throws a refusal unless that node has them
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
 * An owner is back after a recovery: it writes over its second copies, which are of no use until that is
 * done. Not with one that has failed.
 */
export function endDoubts(draft: Draft, owner_node: string, time: number): void {
  for (const disk of copiesOn(draft, owner_node)) {
    if (disk.mirror?.doubted !== true || draft.instance(disk.instance).owner.node !== owner_node) continue;
    if (contestedCopy(draft.instance(disk.instance), (uuid) => draft.get('disks', uuid)) !== null) continue;
    const { doubted: _over, ...mirror } = disk.mirror;
    draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
  }
}

/** What keeps a node in the cluster: copies of mirrored disks. */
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
