/**
 * The command that replaces all disks of an instance, after a conversion or because its data is permanently
 * lost. It is a single Raft log entry, so the instance always has either all its old disks or all its new
 * ones.
 */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import { refuseUnseen } from '../cluster/apply-recover.ts';
import { formerDisksOf, noteFormerDisks } from '../copies/former-disks.ts';
import { checkDifference } from '../copies/secondary.ts';
import { disksOf } from '../copies/survivors.ts';
import * as is from '../field-schemas.ts';
import { isDataLost } from '../ha/protected.ts';
import { checkNewDisks, giveTo, ownerNode } from '../instances/apply-instance.ts';
import { checkEpoch } from '../instances/epoch.ts';
import { evidence } from '../instances/instance-schemas.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Evidence, Instance, Owner } from '../model.ts';
import { followNewDisks, refuseWithSnapshots } from '../snapshots/apply-snapshot.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import * as schemas from './disk-schemas.ts';
import { deleteDisk } from './generations.ts';
import { templateThatNeedsStop } from './live-conversion.ts';

export const new_disks_commands = {
  /**
   * Replaces the instance's disks with others that are either complete copies or new and empty. Without
   * `owner`, the instance stays on its node and must not be running, unless `live` is set. With `owner`, it
   * moves to that node, which is refused unless its old data is permanently lost (`isDataLost` in
   * protected.ts). Returns the instance's `Owner`.
   */
  'instance-disks': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      disk_template: is.name,
      disks: z.array(schemas.newDisk).min(1).max(limits.disks_per_instance),
      owner: z.exactOptional(z.strictObject({ node: is.id, boot: is.count, evidence })),
      /** The instance may be up, because its guest writes to the old and the new disks (feature level 3). */
      live: z.exactOptional(z.literal(true)),
    },
    apply(draft, command): Owner {
      const { disks, disk_template, owner, time } = command;
      const before = draft.instance(command.uuid);
      checkEpoch(before, command.if_epoch);
      if (command.live) checkLevel('converting a running instance', draft.cluster().feature_level);
      const live =
        command.live &&
        !before.migration &&
        templateThatNeedsStop(before.disk_template, disk_template, draft.cluster().feature_level) ===
          undefined;
      if (owner === undefined && before.admin_state === 'up' && !live)
        refuse(
          'invalid',
          `instance ${before.name} must be stopped before its disks are replaced`,
          because('instance-running', { instance: before.name }),
        );
      const primary_node = owner?.node ?? before.owner.node;
      const after: Instance = { ...before, disk_template, disks: disks.map(({ uuid }) => uuid) };
      checkNewDisks(draft, { instance: { ...after, primary_node }, disks });
      if (owner !== undefined) {
        refuseUnseen(draft, before.owner.node, owner.evidence);
        checkLost(draft, before, owner.evidence);
      }
      if (owner === undefined) {
        refuseWithSnapshots(draft, before, 'be converted');
        checkDifference(draft, before, 'drop');
        noteFormerDisks(draft, before, disksOf(draft, before), after.disks, time);
      } else followNewDisks(draft, before, disks);
      for (const uuid of before.disks) deleteDisk(draft, uuid);
      for (const disk of disks)
        draft.put('disks', disk.uuid, { ...disk, serial_no: 1, ctime: time, mtime: time });
      if (owner === undefined) {
        draft.put('instances', before.uuid, touched(after, time));
        return before.owner;
      }
      const { overwritten_by: _of_the_lost_disks, ...remade } = after;
      return giveTo(
        draft,
        remade,
        ownerNode(draft, owner.node, owner.boot, before),
        { time, evidence: owner.evidence },
        null,
      );
    },
  }),
};

/** @throws a refusal if a host that has any of the instance's data may still come back with that data */
function checkLost(draft: Draft, instance: Instance, { kind }: Evidence): void {
  const replica = draft.get('site_replicas', instance.uuid);
  // A standby (the stopped copy of an instance from another site) loses nothing, because its disks can be
  // rewritten from the backups that this site has received.
  if (replica?.role === 'standby' && replica.seed === undefined && replica.points.length > 0) return;
  const disks = instance.disks.flatMap((uuid) => draft.get('disks', uuid) ?? []);
  const [former] = formerDisksOf(draft.values('former_disks'), instance.uuid).flatMap(({ volumes }) =>
    volumes
      .flatMap(({ node, behind }) => (behind ? [] : (draft.get('nodes', node ?? '') ?? [])))
      .filter(({ offline }) => !offline),
  );
  if (former !== undefined)
    refuse(
      'invalid',
      `node ${former.name} still has former disks of instance ${instance.name}; to use them: skein instance failover --from-kept-replica -n ${former.name} ${instance.name}`,
    );
  // `kind` says how the old guest is known to have stopped. `boot` means that its host has restarted. The
  // host and its data are therefore back, even though that is not recorded yet.
  if (kind !== 'boot' && isDataLost(instance, disks, (uuid) => draft.get('nodes', uuid))) return;
  refuse(
    'invalid',
    `the data of instance ${instance.name} may still exist: every node that has its disks must be marked offline and confirmed to be powered off`,
  );
}
