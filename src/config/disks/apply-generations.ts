/**
 * The commands that record the generations of mirrored replicas. A generation is a counter that is stored
 * both with a replica and in the Raft log, so that an outdated copy can be detected
 * (docs/internals/mirror.md, "Replica generations").
 */

import * as z from 'zod';
import { checkDifference, checkSecondary } from '../copies/secondary.ts';
import * as is from '../field-schemas.ts';
import { checkLevel } from '../levels.ts';
import type { Disk, DiskMirror, ReplicaFault } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { replicaFault } from './disk-schemas.ts';
import {
  faultOn,
  forgetGenerations,
  isAbsent,
  isUnwritten,
  outdatedReplicas,
  recordedGeneration,
} from './generations.ts';

export const generations_per_entry = 64;

export const generation_commands = {
  /**
   * Records generations that the node has durably stored with its replicas. These replicas are therefore not
   * outdated. A replica is skipped if a later generation is already recorded. It is also skipped if `since`,
   * which identifies the current pair of replicas, has changed, because the replica may then have been
   * re-created.
   */
  'mirror-generations': command({
    level: 6,
    fields: {
      node: is.id,
      replicas: z
        .array(z.strictObject({ disk: is.id, since: is.ordinal, id: is.text, number: is.ordinal }))
        .max(generations_per_entry),
    },
    apply(draft, { node, replicas: reported, time }): void {
      for (const { disk: uuid, since, id, number } of reported) {
        const disk = draft.get('disks', uuid);
        if (disk?.mirror?.since !== since || !disk.mirror.nodes.includes(node)) continue;
        if ((recordedGeneration(draft, uuid, node)?.number ?? 0) > number) continue;
        const { last_fault, ...record } = draft.get('replica_generations', uuid) ?? { replicas: [] };
        const others = record.replicas.filter((replica) => replica.node !== node);
        // If the only outdated replica turns out to be intact, for example after a late mount, `last_fault`
        // is cleared so that no warning remains.
        const is_back = faultOn(disk.mirror, node) !== undefined && disk.mirror.outdated?.length === 1;
        const replicas = [...others, { node, id, number }];
        draft.put('replica_generations', uuid, {
          ...record,
          disk: uuid,
          replicas,
          ...(last_fault && !is_back && { last_fault }),
        });
        if (faultOn(disk.mirror, node)) putMirror(draft, disk, withFault(disk.mirror, node, null), time);
      }
    },
  }),
  /**
   * Marks a node's replica as outdated, because its storage does not have the recorded generation
   * `if_number`. No data is discarded yet.
   */
  'mirror-outdated': command({
    level: 6,
    fields: {
      disk: is.id,
      node: is.id,
      if_number: is.ordinal,
      fault: replicaFault,
      /**
       * True if a process still writes to the file that was replaced. Even a copy with the current generation
       * is then outdated, so the recorded number is raised.
       */
      is_open: z.boolean(),
    },
    apply(draft, { disk: uuid, node, if_number, fault, is_open, time }): void {
      const [disk, record] = [draft.get('disks', uuid), draft.get('replica_generations', uuid)];
      if (!disk?.mirror || !record || recordedGeneration(draft, uuid, node)?.number !== if_number)
        refuse('stale', `the replica of disk ${uuid} is no longer in generation ${if_number}`);
      const replicas = record.replicas.map((replica) =>
        is_open && replica.node === node ? { ...replica, number: if_number + 1 } : replica,
      );
      draft.put('replica_generations', uuid, { ...record, replicas, last_fault: { node, fault, time } });
      putMirror(draft, disk, withFault(disk.mirror, node, fault), time);
      const { owner, disks } = draft.instance(disk.instance);
      if (node !== owner.node) return;
      for (const each of disks.flatMap((one) => draft.get('disks', one) ?? [])) {
        const { mirror } = each;
        if (mirror === undefined || mirror.in_sync.length > 1 || mirror.own_failed) continue;
        const epoch = mirror.epoch + 1;
        if (isUnwritten(draft, each))
          putMirror(draft, each, { ...mirror, epoch, in_sync: mirror.nodes }, time);
        // Raising the disk's epoch (the counter that invalidates operations in progress) aborts a running
        // resync. If the replica is only missing or unreadable, the resync may continue, because the guest
        // still has the file open.
        else if (!isAbsent(fault)) putMirror(draft, each, { ...mirror, epoch }, time);
      }
    },
  }),
  /**
   * Gives up an outdated secondary replica, after the primary node has checked that its own replicas are
   * current. The dirty bitmap no longer applies to that replica. The replica may be overwritten from now on,
   * unless it is missing or unreadable.
   */
  'mirror-rebuild': command({
    level: 6,
    fields: {
      disk: is.id,
      if_epoch: is.ordinal,
      /** The primary replicas may be missing, because the guest runs and still has them open. */
      is_open: z.exactOptional(z.literal(true)),
    },
    apply(draft, { disk: uuid, if_epoch, is_open, time }): void {
      if (is_open) checkLevel('a resync from an open file', draft.cluster().feature_level);
      const disk = draft.get('disks', uuid);
      const source = is_open && draft.get('instances', disk?.instance ?? '')?.owner.node;
      const outdated = disk?.mirror?.outdated?.find((replica) => replica.node !== source);
      if (disk?.mirror?.epoch !== if_epoch || outdated === undefined)
        refuse('stale', `disk ${uuid} has no outdated replica in epoch ${if_epoch}`);
      const instance = draft.instance(disk.instance);
      const { node } = instance.owner;
      const [problem] = outdatedReplicas(draft, instance, node);
      if (is_open) checkSecondary(draft, instance, 'resync');
      else if (problem !== undefined) refuse('denied', problem);
      checkSecondary(draft, instance, 'outdate');
      checkDifference(draft, instance, 'resync');
      const { even: _differs, doubted: _disproven, ...known } = disk.mirror;
      const epoch = if_epoch + 1;
      const mirror: DiskMirror = { ...known, epoch, since: epoch, in_sync: [node] };
      const stays = isAbsent(outdated.fault);
      putMirror(draft, disk, stays ? mirror : withFault(mirror, outdated.node, null), time);
      if (!stays) forgetGenerations(draft, uuid, node);
    },
  }),
};

function withFault(mirror: DiskMirror, node: string, fault: ReplicaFault | null): DiskMirror {
  const { outdated: before = [], ...rest } = mirror;
  const outdated = [
    ...before.filter((replica) => replica.node !== node),
    ...(fault ? [{ node, fault }] : []),
  ];
  return outdated.length === 0 ? rest : { ...rest, outdated };
}

function putMirror(draft: Draft, disk: Disk, mirror: DiskMirror, time: number): void {
  draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
}
