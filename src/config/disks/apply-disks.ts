/**
 * The command that changes which disks an instance has. A disk belongs to at most one instance, and is
 * recorded in the state before any of its storage is created.
 */

import * as z from 'zod';
import { checkSecondary } from '../copies/secondary.ts';
import { hasDisks, isReplicated } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { checkNewDisks } from '../instances/apply-instance.ts';
import { checkEpoch } from '../instances/epoch.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Disk } from '../model.ts';
import { refuseWithSnapshots } from '../snapshots/apply-snapshot.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { attachDisk, detachDisk } from './apply-detached.ts';
import { releaseIfInSync } from './apply-kept.ts';
import * as schemas from './disk-schemas.ts';
import { deleteDisk } from './generations.ts';

export const disks_commands = {
  /**
   * Sets the instance's disks and their order. New ones are added, and those left out are deleted from the
   * state. The name, mode and size of an existing disk may change.
   */
  'disks-set': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      disks: z.array(schemas.newDisk).max(limits.disks_per_instance),
      /**
       * The detached disks that are attached now. Each must still have the serial number `if_serial`. For a
       * mirrored instance, `copy` names the new disk in `disks` that has the data, and the detached disk is
       * deleted from the state.
       */
      attach: z.exactOptional(z.array(schemas.attached).max(limits.disks_per_instance)),
      /**
       * The disks that are removed from the instance but kept as detached disks, with the given name and
       * mode. A mirrored disk is deleted from the state instead. In its place `copy` is kept, which is a
       * `file` disk with the data of the primary replica.
       */
      detach: z.exactOptional(z.array(schemas.detached).max(limits.disks_per_instance)),
    },
    apply(draft, command): void {
      const { uuid, if_epoch, disks, attach = [], detach = [], time } = command;
      const instance = draft.instance(uuid);
      const { name, disk_template } = instance;
      checkEpoch(instance, if_epoch);
      if (instance.migration !== undefined) refuse('in-use', `instance ${name} is being migrated`);
      if (disks.length === 0 && hasDisks(disk_template))
        refuse(
          'invalid',
          `instance ${name} would have no disks, but disk template ${disk_template} needs at least one`,
        );
      const uuids = disks.map((disk) => disk.uuid);
      if (new Set(uuids).size !== uuids.length) refuse('exists', `two disks of ${name} have the same UUID`);
      refuseWithSnapshots(
        draft,
        instance,
        'lose a disk',
        instance.disks.filter((disk) => !uuids.includes(disk)),
      );
      const handed = [...attach, ...detach];
      if (
        attach.some((disk) => !uuids.includes(disk.copy ?? disk.uuid)) ||
        detach.some((disk) => uuids.includes(disk.uuid))
      )
        refuse(
          'invalid',
          `the new disk list of ${name} must include every attached disk and no detached one`,
        );
      if (new Set(handed.map((disk) => disk.uuid)).size !== handed.length)
        refuse('invalid', `a disk of ${name} is attached or detached more than once`);
      const kept = handed.filter(({ copy }) => copy === undefined).map((disk) => disk.uuid);
      for (const seen of attach) attachDisk(draft, instance, seen);
      for (const disk of detach) detachDisk(draft, instance, disk, time);
      const added = disks.filter((disk) => !instance.disks.includes(disk.uuid) && !kept.includes(disk.uuid));
      // If the only good replicas are on the secondary node, a new disk would make them useless, because that
      // node would lack the new disk.
      if (added.length > 0) checkSecondary(draft, instance, 'outdate');
      checkNewDisks(draft, {
        instance: { ...instance, disks: added.map((disk) => disk.uuid) },
        disks: added,
      });
      for (const [index, given] of disks.entries()) {
        const disk = { ...given, iv_name: `disk/${index}` };
        const existing = draft.get('disks', disk.uuid);
        if (existing !== undefined) changeDisk(draft, existing, disk, time);
        else draft.put('disks', disk.uuid, { ...disk, serial_no: 1, ctime: time, mtime: time });
      }
      for (const gone of [...instance.disks, ...attach.map((disk) => disk.uuid)])
        if (!uuids.includes(gone) && !kept.includes(gone)) deleteDisk(draft, gone);
      draft.put('instances', uuid, touched({ ...instance, disks: uuids }, time));
      // The only disk that was out of sync may have been removed. If so, the old replicas that were kept as a
      // fallback can be deleted.
      releaseIfInSync(draft, draft.instance(uuid), time);
    },
  }),
};

function changeDisk(
  draft: Draft,
  existing: Disk,
  { name, mode, size, iv_name, params }: Pick<Disk, 'name' | 'mode' | 'size' | 'iv_name' | 'params'>,
  time: number,
): void {
  const { params: former, ...rest } = existing;
  const same =
    existing.name === name &&
    existing.mode === mode &&
    existing.size === size &&
    existing.iv_name === iv_name;
  // Compare key by key, because the order of keys may differ between nodes.
  const keys = Object.keys({ ...former, ...params });
  if (same && keys.every((key) => former?.[key] === params?.[key])) return;
  if (params) checkLevel('a disk with its own parameters', draft.cluster().feature_level);
  // Both hosts must agree on the size of a mirrored disk, which only the procedure for growing a disk
  // ensures.
  if (isReplicated(existing.dev_type) && existing.size !== size)
    refuse(
      'invalid',
      `disk ${existing.uuid} is mirrored, so this change must keep its size of ${existing.size} MiB`,
    );
  draft.put(
    'disks',
    existing.uuid,
    touched({ ...rest, name, mode, size, iv_name, ...(params && { params }) }, time),
  );
}
