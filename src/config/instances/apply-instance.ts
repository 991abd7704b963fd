/**
 * The commands that create, change, move and remove instances. An instance always has exactly one owner node.
 * Every change of owner raises a counter, the instance's epoch, and is refused unless the command names the
 * previous epoch (docs/internals/fencing.md). A node's boot number counts its restarts.
 */

import * as z from 'zod';
import { because, invalidParameter } from '../../errors/error-info.ts';
import { forgetBackupStatus } from '../backups/apply-backup.ts';
import { refuseUnseen } from '../cluster/apply-recover.ts';
import { forgetFormerVolumes, noteFormerDisks } from '../copies/former-disks.ts';
import { returnToFormer } from '../copies/return-to-former.ts';
import { disksOf } from '../copies/survivors.ts';
import { hasDisks, isLocal, isShared } from '../disk-templates.ts';
import { checkDrbdDisks } from '../disks/apply-drbd.ts';
import { promoteKept } from '../disks/apply-kept.ts';
import { checkCopies, checkNewMirror, promoteDoubted, promoteMirrors } from '../disks/apply-mirror.ts';
import { newDisk } from '../disks/disk-schemas.ts';
import { deleteDisk } from '../disks/generations.ts';
import { halfWritten } from '../disks/overwrite.ts';
import * as is from '../field-schemas.ts';
import { checkNicFilters } from '../firewall/check-filters.ts';
import { recordOwner } from '../ha/apply-failovers.ts';
import { isToBeGuarded } from '../ha/protected.ts';
import { isActive } from '../jobs/job-status.ts';
import { jobKey } from '../keys.ts';
import { checkHypervisorLevels, checkLevel, checkRateLevel, levelHas } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Instance, Migration, Nic, Node, Owner, OwnerChange } from '../model.ts';
import { refuseUnreached, withGivenAddresses } from '../networks/apply-network.ts';
import { dropLostForwards } from '../networks/forwards.ts';
import { fillBeParams, withoutMemoryAlias } from '../params.ts';
import { withRunningSize } from '../projects/running-size.ts';
import { firstEpoch } from '../sites/removals.ts';
import { needSnapshotsOn, removeSnapshotsOf } from '../snapshots/apply-snapshot.ts';
import { command } from '../store/declare-command.ts';
import { born, type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import type { Infer } from '../table-schema.ts';
import { detachRetired } from './apply-retired.ts';
import { hasLargeCloudInitData, osParams, privateOsParams } from './cloud-init-values.ts';
import { checkEpoch } from './epoch.ts';
import { renewGenerationId } from './generation-id.ts';
import * as schemas from './instance-schemas.ts';
import { refuseTakenIdentity } from './machine/apply-machine.ts';

export const instance_commands = {
  /**
   * Creates the instance, usually with epoch 1, and its disks. It is refused if a name, MAC address, UUID or
   * network address is in use. The addresses `pool`, `pool4` and `pool6` stand for the next free address of
   * the NIC's network. Returns the instance's `Owner`.
   */
  'instance-add': command({
    level: 1,
    fields: {
      instance: schemas.newInstance,
      disks: z.array(newDisk).max(limits.disks_per_instance),
      boot: is.count,
      /**
       * Allows the instance to exceed its project's quota. This is for an administrator who restores an
       * instance of a lost cluster.
       */
      beyond_quota: z.exactOptional(z.literal(true)),
      ...is.kept,
    },
    apply(draft, command): Owner {
      const { instance, disks, time } = command;
      const cluster = draft.cluster();
      if (!cluster.enabled_hypervisors.includes(instance.hypervisor)) {
        refuse(
          'invalid',
          `hypervisor ${shown(instance.hypervisor)} is not enabled: expected ${cluster.enabled_hypervisors.join(' or ')}`,
        );
      }
      const beparams = withoutMemoryAlias(instance.beparams);
      checkBeParams(fillBeParams(cluster, { beparams }));
      checkNewNames(draft, instance);
      checkNewDisks(draft, command);

      if (instance.name.includes('_')) checkLevel('an underscore in an instance name', cluster.feature_level);
      checkHypervisorLevels([instance], cluster.feature_level);
      if (hasLargeCloudInitData(instance))
        checkLevel('more than 12 kB of user data or 4 kB of SSH keys', cluster.feature_level);
      checkRateLevel(instance.nics, cluster.feature_level);
      checkNicFilters(draft, instance);
      if (command.beyond_quota) checkLevel('a standby or a restore beyond a quota', cluster.feature_level);
      if (instance.description !== undefined)
        checkLevel('the description of an instance', cluster.feature_level);
      if (instance.original_uuid) checkLevel('the original UUID of an instance', cluster.feature_level);
      if (instance.machine) {
        checkLevel('the record of a machine', cluster.feature_level);
        refuseTakenIdentity(draft, instance, instance.machine);
      }
      if (instance.devices) checkLevel('passing a device through', cluster.feature_level);
      if (instance.burnin) checkLevel('a burn-in', cluster.feature_level);
      if (instance.forthcoming) checkLevel('a forthcoming instance', cluster.feature_level);
      // A reservation (`forthcoming`) uses the node's current boot number instead of the given one. This is
      // safe because it runs no guest. It lets a rollback restore the reservation when creating the instance
      // has failed because the host restarted.
      const boot = instance.forthcoming ? draft.node(instance.primary_node).boot : command.boot;
      const node = ownerNode(draft, instance.primary_node, boot, instance);
      refuseIfShuttingDown(draft, null, node);
      const owner: Owner = { node: node.uuid, boot: node.boot, epoch: firstEpoch(draft, instance.uuid) };
      const first: OwnerChange = {
        ...owner,
        time,
        from: null,
        evidence: {
          kind: 'create',
          // These texts are part of the replicated state. Every version must write exactly the same ones.
          text: command.kept === undefined ? 'created here' : 'taken over from another cluster',
        },
      };
      for (const disk of disks) draft.put('disks', disk.uuid, { ...disk, ...born(command, disk.uuid) });
      draft.put('instances', instance.uuid, {
        ...instance,
        ...born(command, instance.uuid),
        nics: withGivenAddresses(draft, instance),
        tags: [...new Set(instance.tags)].sort(),
        beparams,
        owner,
        guarded: isGuarded(draft, instance, node, time),
        owner_log: [first],
      });
      return owner;
    },
  }),
  /**
   * Changes an instance's settings. Each given set of parameters replaces the instance's whole set. The
   * backend parameter `memory` sets both `maxmem` and `minmem`.
   */
  'instance-set': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: z.nullable(is.ordinal),
      changes: z.strictObject({
        admin_state: z.exactOptional(schemas.adminState),
        admin_state_source: z.exactOptional(schemas.adminStateSource),
        beparams: z.exactOptional(is.params),
        hvparams: z.exactOptional(is.params),
        osparams: z.exactOptional(osParams),
        osparams_private: z.exactOptional(privateOsParams),
        os: z.exactOptional(is.text),
        /** An empty string removes the description. */
        description: z.exactOptional(is.text),
        /**
         * The node to which the instance should return later. Null clears it, so that the instance stays
         * where it is.
         */
        home: z.exactOptional(z.nullable(is.id)),
      }),
    },
    apply(draft, command): void {
      const before = draft.instance(command.uuid);
      checkEpoch(before, command.if_epoch);
      if ('description' in command.changes)
        checkLevel('the description of an instance', draft.cluster().feature_level);
      const { home, description, unsettled_move, ...rest } = { ...before, ...command.changes };
      const after: Instance = {
        ...rest,
        ...(home && { home }),
        ...(description && { description }),
        ...(unsettled_move && rest.admin_state === 'offline' && { unsettled_move }),
      };
      const beparams = withoutMemoryAlias(after.beparams);
      if (command.changes.beparams !== undefined) checkBeParams(fillBeParams(draft.cluster(), { beparams }));
      checkHypervisorLevels([after], draft.cluster().feature_level);
      if (hasLargeCloudInitData(after))
        checkLevel('more than 12 kB of user data or 4 kB of SSH keys', draft.cluster().feature_level);
      if (after.forthcoming && after.admin_state !== 'down')
        refuse(
          'invalid',
          `instance ${before.name} is only a reservation (forthcoming) and cannot be started`,
        );
      const incomplete = halfWritten(after);
      if (incomplete !== null && after.admin_state === 'up') refuse('invalid', incomplete);
      if (after.admin_state === 'offline' && before.admin_state === 'up') {
        refuse(
          'invalid',
          `instance ${before.name} must be stopped before it is marked offline`,
          because('instance-running', { instance: before.name }),
        );
      }
      draft.put(
        'instances',
        before.uuid,
        touched(withRunningSize(draft.cluster(), before, { ...after, beparams }), command.time),
      );
    },
  }),
  /** Sets the instance's NICs, and returns them. Addresses are handled as in `instance-add`. */
  'instance-nics': command({
    level: 1,
    fields: { uuid: is.id, nics: schemas.nics },
    apply(draft, command): readonly Nic[] {
      const before = draft.instance(command.uuid);
      const after = { ...before, nics: command.nics };
      checkRateLevel(command.nics, draft.cluster().feature_level);
      checkNicFilters(draft, after);
      refuseTakenMacs(draft, after);
      const group = draft.group(draft.node(before.owner.node).group);
      refuseUnreached(draft, after, group);
      const nics = withGivenAddresses(draft, after);
      draft.put('instances', before.uuid, touched({ ...after, nics }, command.time));
      dropLostForwards(draft, before, command.time);
      return nics;
    },
  }),
  /**
   * Makes `node` the owner of the instance, with an epoch that was never used before, and ends any migration.
   * It is refused unless the instance's epoch is `if_epoch` and `boot` is the node's current boot number.
   * `evidence` says why the guest no longer runs on its previous node. If it is `migrated`, `node` must also
   * be the destination of the migration. Returns the new `Owner`.
   */
  'instance-owner': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      node: is.id,
      boot: is.count,
      evidence: schemas.evidence,
      /**
       * After a migration: only the new owner's replicas count as in sync, although the others are complete
       * too.
       */
      alone: z.exactOptional(z.literal(true)),
      /**
       * An operator has decided to continue from replicas that may be out of date, because the cluster was
       * recovered from a lost quorum.
       */
      doubted: z.exactOptional(z.literal(true)),
      /**
       * An operator has decided to continue from the older disk replicas that `node` has kept as a fallback.
       */
      from_kept: z.exactOptional(z.literal(true)),
      /** An operator has decided to return to these former disks, which are on `node` (feature level 7). */
      former: z.exactOptional(is.name),
      /**
       * After a migration: not all memory has arrived, so the source process must stay until `migration-end`.
       */
      postcopy: z.exactOptional(z.literal(true)),
    },
    apply(draft, command): Owner {
      const before = draft.instance(command.uuid);
      checkEpoch(before, command.if_epoch);
      checkEvidence(draft, before, command.evidence, 'a failover');
      // A new epoch on the same node makes that node kill the guest, which must work while it is offline too.
      const only_ends_guest =
        command.node === before.owner.node &&
        command.former === undefined &&
        !command.from_kept &&
        before.admin_state !== 'up' &&
        levelHas(draft.cluster().feature_level, 'stopping a guest on an offline node');
      const node = ownerNode(draft, command.node, command.boot, before, only_ends_guest);
      const { kind } = command.evidence;
      // After the source of a post-copy migration has paused, the guest can continue only on the target.
      if (command.postcopy !== true) refuseIfShuttingDown(draft, before, node);
      if (command.former !== undefined) {
        const restored = returnToFormer(draft, before, command.former, node, command.time);
        const owner = giveTo(draft, restored, node, command, null);
        renewGenerationId(draft, before.uuid, command.time);
        return owner;
      }
      if (node.uuid !== before.owner.node && kind !== 'migrated' && isLocal(before.disk_template)) {
        refuse(
          'invalid',
          `instance ${before.name} cannot run on another node: its ${before.disk_template} disks are local to its node`,
        );
      }
      if (command.from_kept === true) promoteKept(draft, before, node, command.time);
      else if (command.doubted === true) promoteDoubted(draft, before, node, command.time);
      else promoteMirrors(draft, before, node, kind === 'migrated' && command.alone !== true, command.time);
      const switched = kind === 'migrated' ? migrationTo(before, node) : null;
      if (switched !== null && isLocal(before.disk_template))
        noteFormerDisks(draft, before, disksOf(draft, before), before.disks, command.time);
      const owner = giveTo(draft, before, node, command, switched);
      if (command.from_kept || command.doubted) renewGenerationId(draft, before.uuid, command.time);
      if (switched !== null && command.postcopy === true) {
        const memory_from = { ...before.owner, job: switched.job };
        draft.put('instances', before.uuid, { ...draft.instance(before.uuid), memory_from });
      }
      return owner;
    },
  }),
  /**
   * Records that the guest is about to be migrated to `node`, whose current boot number must be `boot`.
   * Returns the `Migration`. If the job repeats the command, it gets the same result.
   */
  'migration-begin': command({
    level: 1,
    fields: { uuid: is.id, if_epoch: is.ordinal, node: is.id, boot: is.count, job: is.jobId },
    apply(draft, command): Migration {
      const before = draft.instance(command.uuid);
      checkEpoch(before, command.if_epoch);
      const node = ownerNode(draft, command.node, command.boot, before);
      const { migration, memory_from: _over, ...rest } = before;
      const under_way = migration ?? before.memory_from;
      if (under_way !== undefined) {
        if (migration?.job === command.job && migration.node === node.uuid && migration.boot === node.boot)
          return migration;
        const job = draft.get('jobs', jobKey(under_way.job));
        if (job !== undefined && isActive(job.status))
          refuse('in-use', `instance ${before.name} is being migrated by job ${under_way.job}`);
      }
      if (node.uuid === before.owner.node)
        refuse('invalid', `instance ${before.name} is already on node ${node.name}`);
      if (isLocal(before.disk_template)) needSnapshotsOn(draft, before, node);
      refuseIfShuttingDown(draft, before, node);
      checkCopies(draft, before, node);
      // The move overwrites what an earlier one has left there.
      forgetFormerVolumes(draft, (volume) => volume.node === node.uuid && before.disks.includes(volume.disk));
      const begun: Migration = {
        job: command.job,
        node: node.uuid,
        boot: node.boot,
        epoch: nextEpoch(before),
        guarded: isGuarded(draft, before, node, command.time),
      };
      draft.put(
        'instances',
        before.uuid,
        touched({ ...rest, migration: begun, last_epoch: begun.epoch }, command.time),
      );
      return begun;
    },
  }),
  /**
   * Ends a migration. If the owner has not changed yet, the guest stays where it is, and the target can never
   * take it over. If the owner has changed, this records that the source process is no longer needed. Does
   * nothing unless the migration belongs to this job.
   */
  'migration-end': command({
    level: 1,
    fields: { uuid: is.id, job: is.jobId },
    apply(draft, command): void {
      const { migration, memory_from, ...rest } = draft.instance(command.uuid);
      // `migration` and `memory_from` are never both set.
      if ((migration ?? memory_from)?.job === command.job)
        draft.put('instances', rest.uuid, touched(rest, command.time));
    },
  }),
  /** Renames an instance. It is refused if the name is in use. The disks are not moved or renamed. */
  'instance-rename': command({
    level: 1,
    fields: { uuid: is.id, if_epoch: is.ordinal, name: is.instanceName },
    apply(draft, command): void {
      const { uuid, name, time } = command;
      const before = draft.instance(uuid);
      checkEpoch(before, command.if_epoch);
      // During a migration, both hosts refer to the instance by its old name.
      if (before.migration !== undefined) refuse('in-use', `instance ${before.name} is being migrated`);
      if ((draft.holder('instances', `name ${name}`)?.uuid ?? uuid) !== uuid)
        refuse('exists', `instance ${name} already exists`);
      if (name.includes('_')) checkLevel('an underscore in an instance name', draft.cluster().feature_level);
      // The old name is recorded because the instance's backups stay under it. A reservation has no backups,
      // and must not get `former_names` because `instance-add` must be able to accept it again.
      const remembers =
        !before.forthcoming &&
        levelHas(draft.cluster().feature_level, 'the former names of an instance') &&
        (draft.count('backup_targets') > 0 || before.former_names !== undefined);
      const former_names = [...(before.former_names ?? []), before.name]
        .filter((each) => each !== name)
        .slice(-limits.former_names);
      draft.put('instances', uuid, touched({ ...before, name, ...(remembers && { former_names }) }, time));
    },
  }),
  /** Removes the instance and its disks. */
  'instance-remove': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: z.nullable(is.ordinal),
      /**
       * The proof that the guest has stopped, if the instance's host is dead. The removal is then refused
       * unless a failover would accept this proof.
       */
      evidence: z.exactOptional(schemas.evidence),
    },
    apply(draft, command): void {
      const instance = draft.instance(command.uuid);
      checkEpoch(instance, command.if_epoch);
      if (command.evidence) {
        checkLevel('starting or removing an instance whose host is dead', draft.cluster().feature_level);
        checkEvidence(draft, instance, command.evidence, 'a removal');
      }
      removeSnapshotsOf(draft, instance);
      for (const disk of instance.disks) deleteDisk(draft, disk);
      // Retired disks were removed from the instance while its guest still used them. They only remain here
      // if the instance's node is lost. They become detached disks, so that the cluster keeps track of their
      // files.
      for (const { uuid } of instance.retired?.disks ?? [])
        detachRetired(draft, instance, uuid, command.time);
      forgetBackupStatus(draft, instance.uuid);
      draft.delete('instances', instance.uuid);
      dropLostForwards(draft, instance, command.time);
    },
  }),
};

function checkEvidence(
  draft: Draft,
  instance: Instance,
  evidence: OwnerChange['evidence'],
  act: string,
): void {
  refuseUnseen(draft, instance.owner.node, evidence);
  if (evidence.kind === 'horizon' && !instance.guarded) {
    refuse(
      'invalid',
      `instance ${instance.name} is not HA-managed and may still be running on its unreachable node; the node must be fenced before ${act}`,
      because('node-not-fenced', { instance: instance.name }),
    );
  }
}

/** Makes `node` the owner of the instance with a new epoch, and clears any migration. */
export function giveTo(
  draft: Draft,
  before: Instance,
  node: Node,
  { time, evidence }: Pick<OwnerChange, 'time' | 'evidence'>,
  switched: Migration | null,
): Owner {
  recordOwner(draft, before, node, time, evidence);
  const { migration: _over, released: _former, memory_from: _gone, ...rest } = before;
  const owner: Owner = { node: node.uuid, boot: node.boot, epoch: switched?.epoch ?? nextEpoch(before) };
  const change: OwnerChange = { ...owner, time, evidence, from: before.owner };
  const owner_log = [...before.owner_log, change].slice(-limits.owner_log);
  const guarded = switched?.guarded ?? isGuarded(draft, before, node, time);
  const after = { ...rest, primary_node: node.uuid, owner, guarded, owner_log };
  draft.put('instances', before.uuid, touched(after, time));
  return owner;
}

/** Returns the epoch for the next owner. No guest process was ever started with this epoch. */
export function nextEpoch({ owner, last_epoch }: Pick<Instance, 'owner' | 'last_epoch'>): number {
  return Math.max(owner.epoch, last_epoch ?? 0) + 1;
}

/**
 * Returns the instance's migration.
 * @throws a refusal unless the instance is being migrated to this node in its current boot
 */
function migrationTo({ name, migration }: Instance, node: Node): Migration {
  if (migration?.node === node.uuid && migration.boot === node.boot) return migration;
  return refuse('stale', `instance ${name} is not being migrated to node ${node.name} in boot ${node.boot}`);
}

/** Whether the instance will be HA-managed if its guest starts on this node now. */
function isGuarded(
  draft: Draft,
  instance: Pick<Instance, 'tags' | 'disk_template' | 'disks' | 'hypervisor' | 'devices'>,
  node: Node,
  time: number,
): boolean {
  const disks = instance.disks.map((uuid) => draft.get('disks', uuid)).filter((disk) => disk !== undefined);
  const group = draft.get('groups', node.group) ?? null;
  return isToBeGuarded(draft.cluster(), instance, disks, group, draft.values('nodes'), time, node);
}

/**
 * Refuses to give an instance to a node that is shutting down. A shutdown takes no locks, so it may begin
 * after a job has chosen the node.
 */
function refuseIfShuttingDown(draft: Draft, before: Instance | null, node: Node): void {
  if (node.uuid === before?.owner.node || node.returns === undefined) return;
  if (levelHas(draft.cluster().feature_level, 'a shutdown that ends with a boot'))
    refuse('denied', `node ${node.name} is shutting down`);
}

export function ownerNode(
  draft: Draft,
  uuid: string,
  boot: number,
  instance: Pick<Instance, 'name' | 'nics' | 'retired'>,
  may_be_offline = false,
): Node {
  const node = draft.node(uuid);
  if (node.offline && !may_be_offline) refuse('denied', `node ${node.name} is offline`);
  if (!node.vm_capable) refuse('denied', `node ${node.name} is not vm_capable`);
  if (node.boot !== boot) refuse('stale', `node ${node.name} is in boot ${node.boot}: expected ${boot}`);
  refuseUnreached(draft, instance, draft.group(node.group));
  return node;
}

function checkBeParams(filled: ReturnType<typeof fillBeParams>): void {
  const { maxmem, minmem, vcpus, ...rest } = filled;
  for (const [name, value] of Object.entries({ maxmem, minmem, vcpus, spindle_use: rest.spindle_use })) {
    if (!Number.isSafeInteger(value) || value < 1) {
      refuse('invalid', `backend parameter ${name} is ${shown(value)}: expected a whole number of 1 or more`);
    }
  }
  if (minmem > maxmem)
    refuse('invalid', `backend parameter minmem is ${minmem} MiB: expected at most maxmem (${maxmem} MiB)`);
  for (const name of ['auto_balance', 'always_failover'] as const) {
    if (typeof rest[name] !== 'boolean')
      refuse('invalid', `backend parameter ${name} is ${shown(rest[name])}: expected true or false`);
  }
  const known = ['auto_balance', 'always_failover', 'spindle_use'];
  for (const name of Object.keys(rest)) {
    if (!known.includes(name)) {
      refuse(
        'invalid',
        `unknown backend parameter ${shown(name)}: expected maxmem, minmem, memory, vcpus, ${known.join(', ')}`,
      );
    }
  }
}

function checkNewNames(draft: Draft, instance: Infer<typeof schemas.newInstance>): void {
  if (draft.holder('instances', `name ${instance.name}`) !== undefined)
    refuse('exists', `instance ${instance.name} already exists`);
  const other = draft.get('instances', instance.uuid);
  if (other !== undefined)
    refuse('exists', `the UUID ${instance.uuid} is already used by instance ${other.name}`);
  refuseTakenMacs(draft, instance);
}

function refuseTakenMacs(
  draft: Draft,
  instance: Pick<Instance, 'uuid' | 'name' | 'nics' | 'rehearsal'>,
): void {
  const macs = new Set(instance.nics.map((nic) => nic.mac));
  if (macs.size !== instance.nics.length)
    refuse('exists', `two NICs of ${instance.name} have the same MAC address`, invalidParameter('mac'));
  if (instance.rehearsal !== undefined) return;
  for (const mac of macs) {
    const owner = draft.holder('instances', `mac ${mac}`);
    if (owner !== undefined && owner.uuid !== instance.uuid)
      refuse(
        'exists',
        `the MAC address ${mac} is already used by instance ${owner.name}`,
        invalidParameter('mac'),
      );
  }
}

/**
 * @throws a refusal unless these new disks are valid for the instance and do not conflict with any other disk
 */
export function checkNewDisks(
  draft: Draft,
  {
    instance,
    disks,
  }: {
    readonly disks: readonly Infer<typeof newDisk>[];
    readonly instance: Pick<Instance, 'uuid' | 'name' | 'disks' | 'disk_template' | 'primary_node'>;
  },
): void {
  const enabled = draft.cluster().enabled_disk_templates;
  if (!enabled.includes(instance.disk_template)) {
    refuse(
      'invalid',
      `disk template ${shown(instance.disk_template)} is not enabled: expected ${enabled.join(' or ')}`,
    );
  }
  const listed = disks.map((disk) => disk.uuid);
  if (listed.length !== instance.disks.length || listed.some((uuid, at) => uuid !== instance.disks[at])) {
    refuse(
      'invalid',
      `instance.disks is ${shown(instance.disks)}: expected the uuids of the disks given, ${shown(listed)}`,
    );
  }
  if (new Set(listed).size !== listed.length)
    refuse('exists', `two disks of ${instance.name} have the same UUID`);
  if (!hasDisks(instance.disk_template) && disks.length > 0) {
    refuse('invalid', `instance ${instance.name} has disk template diskless and cannot have disks`);
  }
  const places = new Set<string>();
  for (const disk of disks) {
    if (disk.instance !== instance.uuid)
      refuse('invalid', `disk ${disk.uuid} names the instance ${disk.instance}: expected ${instance.uuid}`);
    if (disk.dev_type !== instance.disk_template) {
      refuse(
        'invalid',
        `disk ${disk.uuid} is of type ${shown(disk.dev_type)}: expected ${instance.disk_template}`,
      );
    }
    if (draft.get('disks', disk.uuid) !== undefined)
      refuse('exists', `the UUID ${disk.uuid} is already used by another disk`);
    checkNewMirror(draft, disk, instance.primary_node);
    if (disk.params) checkLevel('a disk with its own parameters', draft.cluster().feature_level);
    if (disk.role) checkLevel('a state disk', draft.cluster().feature_level);
    if (disk.logical_id.length === 0) refuse('invalid', `disk ${disk.uuid} has an empty logical_id`);
    places.add(JSON.stringify(disk.logical_id));
  }
  checkDrbdDisks(draft, disks);
  if (places.size !== disks.length)
    refuse('exists', `two disks of ${instance.name} have the same logical_id`);
  // Local files on different nodes may have the same path, but disks on shared storage may not.
  if (!isShared(instance.disk_template)) return;
  for (const place of places) {
    const other = draft.holder('disks', `place ${place}`);
    if (other !== undefined)
      refuse('exists', `the disk ${shown(other.logical_id)} belongs to another instance`);
  }
}
