/**
 * The commands that change the replicated state, as schemas from which their types are derived. Each is validated before it
 * is proposed, and again when it is applied. Times, uuids and every other choice are in the command, so applying it is a pure
 * function of state and command. A command whose condition does not hold changes nothing and says why.
 */

import * as z from 'zod';
import { user_commands } from './access/user-schemas.ts';
import * as alerts from './alerts/alert-schemas.ts';
import { backupSchedule } from './backups/backup-schedule.ts';
import { backupSuccess, backupTarget, backupTargetChanges } from './backups/backups.ts';
import { limits } from './limits.ts';
import * as is from './object-schemas.ts';
import { consistency, copyStatus, newSnapshot } from './snapshots/snapshot-schemas.ts';
import { refuse, shown } from './store/refused.ts';
import type { Immutable } from './table-schema.ts';

const maybe = z.exactOptional;

function optional<T extends Record<string, z.ZodType>>(
  fields: T,
): { [K in keyof T]: z.ZodExactOptional<T[K]> } {
  const result: Partial<Record<keyof T, z.ZodType>> = {};
  for (const key of Object.keys(fields) as (keyof T)[]) result[key] = maybe(fields[key]!);
  return result as { [K in keyof T]: z.ZodExactOptional<T[K]> };
}

/** Each is checked when it is applied, so that it gets its own error. */
const innerCommands = z
  .array(z.custom<object>((value) => typeof value === 'object' && value !== null))
  .max(limits.commands_per_batch);

const ifEpoch = z.nullable(is.ordinal);
const disksInEpoch = z
  .array(z.strictObject({ uuid: is.id, if_epoch: is.ordinal }))
  .min(1)
  .max(limits.disks_per_instance);
const opAt = {
  job: is.jobId,
  op: z
    .int()
    .min(0)
    .max(limits.ops_per_job - 1),
};

const kept = {
  /** Serial numbers and times, by uuid, of objects imported from another cluster. Other objects are new at `time`. */
  kept: maybe(z.record(is.id, z.strictObject({ serial_no: is.ordinal, ctime: is.time, mtime: is.time }))),
};

/** The fields of each command besides `type` and `time`. The result of a command is null unless its comment names one. */
const fields = {
  /** Creates the cluster with its first group and its first node. Result: the cluster's uuid. */
  'cluster-init': {
    cluster: is.cluster,
    group: is.nodeGroup,
    node: is.node,
  },
  /** Replaces the fields named. `ha` is merged. */
  'cluster-set': {
    changes: z.strictObject({
      ...optional(is.cluster_fields),
      ha: maybe(z.strictObject(optional(is.ha_fields))),
    }),
  },
  'cluster-destroy': {},
  /** Replaces the fields named. */
  'group-set': {
    uuid: is.id,
    changes: z.strictObject({ ...optional(is.group_fields), ...is.static_state }),
  },
  /** Refused if the name is in use. */
  'group-add': { group: is.newGroup, ...kept },
  /** Refused if the group has nodes or is the last one. */
  'group-remove': { uuid: is.id },
  /** The first command of a new generation. `cluster recover` writes it into the Raft log. */
  'cluster-recover': {
    generation: is.count,
    node: is.id,
    /** The nodes that the operator has confirmed to be powered off. */
    words: z.array(is.id).max(1_000),
  },
  /** The node was reachable for the first time in this generation. */
  'node-seen': { uuid: is.id },
  /**
   * An operator confirms that a node is powered off. With `vouch`, the confirmation is for that boot of the node.
   * Without it, it comes from `cluster recover --off` and is for a node that has not been seen in this generation.
   */
  'node-word': {
    uuid: is.id,
    vouch: maybe(z.strictObject({ boot: is.count, by: is.name, text: is.text })),
  },
  /** Drops a fence confirmation, because the node sent a heartbeat in that boot. Does nothing if there is none. */
  'node-word-drop': {
    uuid: is.id,
    boot: is.count,
  },
  /** Turns high availability off on every node for a limited time. */
  'ha-disarm': {
    id: is.id,
    for_s: z.int().min(1).max(86_400),
  },
  /** Turns high availability on again. Does nothing unless the disarming `id` is in effect. */
  'ha-arm': { id: is.id },
  /** The node's keeper fences its guests again after the disarming `id`. Refused while that is in effect. */
  'node-armed': { uuid: is.id, id: is.id },
  /**
   * The node has stopped these instances and will never start them again under these epochs. Instances that it does
   * not own under that epoch are left unchanged.
   */
  'instances-released': {
    node: is.id,
    boot: is.count,
    epochs: z.array(z.strictObject({ uuid: is.id, epoch: is.ordinal })).max(2_000),
    text: is.text,
  },
  /** Records the watchdog that the node's keeper reports; null if there is none. Refused in any other boot. */
  'node-watchdog': {
    uuid: is.id,
    boot: is.count,
    watchdog: z.nullable(
      z.strictObject({
        identity: is.text,
        timeout_ms: is.count,
        time_only: is.text,
        test: z.nullable(is.watchdogTest),
      }),
    ),
  },
  /** Records the operations for which the node has hook scripts. */
  'node-hooks': {
    uuid: is.id,
    hooks: is.hookNames,
  },
  /** Records the CPU models that the node can run. */
  'node-cpus': {
    uuid: is.id,
    cpu_support: z.array(is.cpuSupport).max(2),
  },
  'token-add': {
    id: is.id,
    secret_hash: is.secretHash,
    expires: is.time,
    group: is.id,
    master_capable: z.boolean(),
    vm_capable: z.boolean(),
    node: maybe(is.joinSettings),
  },
  ...user_commands,
  'api-token-add': {
    token: is.apiToken,
  },
  'api-token-remove': { name: is.id },
  'backup-target-add': { target: backupTarget },
  /** Changes the credentials or the timeout of a target. */
  'backup-target-set': { name: is.name, changes: backupTargetChanges },
  'backup-target-remove': { name: is.name },
  'backup-schedule-put': { schedule: backupSchedule },
  'backup-schedule-remove': { name: is.name },
  /** Sets when a schedule is due next, unless that has changed meanwhile. With `run`, it also submits the job of a run. */
  'backup-schedule-due': { name: is.name, if_due: is.time, due: is.time, run: z.boolean() },
  'backup-succeeded': { instance: is.id, target: is.name, success: backupSuccess },
  'backup-failed': { instance: is.id, target: is.name, job: is.jobId, error: is.text },
  'image-add': { image: is.image },
  'image-remove': { name: is.name },
  /** Enters a snapshot that the instance's primary node is about to take. */
  'snapshot-add': { snapshot: newSnapshot, if_epoch: is.ordinal },
  'snapshot-ready': { uuid: is.id, consistency, paused_ms: is.count },
  /** Sets the status of a node's copy. With null, the node reports that it has deleted a stale one. */
  'snapshot-copy': { uuid: is.id, node: is.id, status: z.nullable(copyStatus) },
  /** Marks all copies as stale. The snapshot is forgotten with the last one. */
  'snapshot-remove': { uuid: is.id },
  'alert-target-add': { target: alerts.newAlertTarget },
  'alert-target-remove': { name: is.name },
  /** An alert that is raised replaces the one with the same id. */
  'alerts-change': {
    raised: z.array(alerts.newAlert).max(limits.alerts_per_change),
    resolved: z.array(alerts.alertId).max(limits.alerts_per_change),
  },
  /** The target with this uuid is owed nothing up to `serial`. `sent` says whether that took a message. */
  'alerts-delivered': { uuid: is.id, serial: is.count, sent: z.boolean() },
  'token-revoke': { id: is.id },
  /**
   * Consumes the token if it is unused, has not expired by `time`, and matches `secret_hash`. If the same peer has
   * used it before, in the same `life`, the result is the same member again. A host whose peer id already belongs to
   * a node replaces that node (apply-join.ts). Result: `NodeJoined`.
   */
  'node-join': {
    token: is.id,
    secret_hash: is.secretHash,
    peer_id: is.id,
    uuid: is.id,
    name: is.hostName,
    addresses: is.addresses,
    primary_ip: is.ip,
    boot: is.count,
    /** Identifies the run of the joining agent, which started as a non-member. Absent in entries of early versions. */
    life: maybe(is.id),
  },
  'node-set': {
    uuid: is.id,
    changes: z.strictObject({
      offline: maybe(z.boolean()),
      drained: maybe(z.boolean()),
      master_candidate: maybe(z.boolean()),
      master_capable: maybe(z.boolean()),
      vm_capable: maybe(z.boolean()),
      ndparams: maybe(is.params),
      ...is.static_state,
      secondary_ip: maybe(is.ip),
      primary_ip: maybe(is.ip),
      addresses: maybe(is.addresses),
      group: maybe(is.id),
      powered: maybe(z.boolean()),
      secrets_key: maybe(is.text),
      /** null: the host is not shutting down, or is back. */
      returns: maybe(z.nullable(is.returns)),
    }),
  },
  /** Refused while the node owns an instance. */
  'node-remove': { uuid: is.id },
  /** Records a higher boot number, seen in a lease renewal. Does nothing for a lower or equal one. */
  'node-boot': { uuid: is.id, boot: is.count },
  /**
   * Gives the node a new member number if its present one is `if_member`, because its replica has lost its vote and
   * must rejoin. Nothing else changes. Result: the new number.
   */
  'node-renew': {
    uuid: is.id,
    if_member: is.count,
  },
  'node-health': {
    uuid: is.id,
    health: is.nodeHealth,
    reason: is.text,
    if_boot: is.count,
    /** From feature level 3, for the history of failures. */
    last_heartbeat: z.exactOptional(is.time),
  },
  /**
   * `begun`: the leader is about to power off an unreachable node, and `text` says why; refused if that was already
   * done in this boot. `done` and `failed` record the outcome of that attempt.
   */
  'node-power-off': {
    uuid: is.id,
    if_boot: is.count,
    state: is.powerOffState,
    text: is.text,
  },
  'node-ballooned': {
    uuid: is.id,
    changes: is.balloonChanges,
  },
  'nodes-noted': {
    notes: z.array(is.nodeNote),
  },
  /** Marks the node as degraded for the reason `text`, or as healthy if that is ''. */
  'node-ailing': {
    uuid: is.id,
    text: is.text,
    clock_off: z.exactOptional(z.number()),
  },
  'network-add': {
    network: is.newNetwork,
    ...kept,
  },
  /** Replaces the fields named. The addresses in `release` are freed first, then those in `reserve` are reserved. */
  'network-set': {
    uuid: is.id,
    changes: z.strictObject({
      name: maybe(is.network_fields.name),
      gateway: maybe(is.network_fields.gateway),
      network6: maybe(is.network_fields.network6),
      gateway6: maybe(is.network_fields.gateway6),
      mac_prefix: maybe(is.network_fields.mac_prefix),
    }),
    reserve: is.ranges,
    release: is.ranges,
  },
  /** Refused while a node group is connected to the network. */
  'network-remove': { uuid: is.id },
  /** Does nothing if the group is already connected with these parameters. */
  'network-connect': {
    uuid: is.id,
    group: is.id,
    nicparams: is.params,
  },
  /** Refused while an instance of the group uses the network. Does nothing if the group is not connected. */
  'network-disconnect': {
    uuid: is.id,
    group: is.id,
  },
  /**
   * Creates the instance, with epoch 1, and its disks. Refused if a name, MAC address, uuid or network address is in
   * use. The addresses `pool`, `pool4` and `pool6` stand for the next free address of the NIC's network. Result: the
   * `Owner`.
   */
  'instance-add': {
    instance: is.newInstance,
    disks: z.array(is.newDisk).max(limits.disks_per_instance),
    boot: is.count,
    ...kept,
  },
  'instance-set': {
    uuid: is.id,
    if_epoch: ifEpoch,
    changes: z.strictObject({
      admin_state: maybe(is.adminState),
      admin_state_source: maybe(is.adminStateSource),
      beparams: maybe(is.params),
      hvparams: maybe(is.params),
      osparams: maybe(is.params),
      osparams_private: maybe(is.sealedParams),
      os: maybe(is.text),
      /** null: the instance belongs where it is. */
      home: maybe(z.nullable(is.id)),
    }),
  },
  /**
   * Replaces the instance's disks with others that are complete, or new and empty. Without `owner`, the instance
   * stays on its node and must not be up. With `owner`, it moves to that node, which is refused unless its old data
   * is given up (`isDataLost` in protected.ts). Result: the `Owner`.
   */
  'instance-disks': {
    uuid: is.id,
    if_epoch: is.ordinal,
    disk_template: is.name,
    disks: z.array(is.newDisk).min(1).max(limits.disks_per_instance),
    owner: maybe(z.strictObject({ node: is.id, boot: is.count, evidence: is.evidence })),
    /** The instance may be up, because its guest writes to the old and the new disks (feature level 3). */
    live: maybe(z.literal(true)),
  },
  /** Sets the instance's `overwritten_by` and marks its secondary replicas out of sync. With null, it clears the field. */
  'instance-overwrite': { uuid: is.id, if_epoch: is.ordinal, by: z.nullable(is.text) },
  /** Refused if the name is in use. The disks stay where they are. */
  'instance-rename': {
    uuid: is.id,
    if_epoch: is.ordinal,
    name: is.instanceName,
  },
  /**
   * Sets the instance's disks and their order. New ones are added, and those left out are deleted from the state.
   * The name, mode and size of an existing disk may change.
   */
  'disks-set': {
    uuid: is.id,
    if_epoch: is.ordinal,
    disks: z.array(is.newDisk).max(limits.disks_per_instance),
    /**
     * Those of `disks` that were detached, and have not changed since they had that serial number. For a mirrored
     * instance, `copy` is the new disk in `disks` that has the data, and the detached disk is deleted from the
     * state.
     */
    attach: maybe(
      z
        .array(z.strictObject({ uuid: is.id, if_serial: is.count, copy: maybe(is.id) }))
        .max(limits.disks_per_instance),
    ),
    /**
     * Disks that are left out but kept, detached, with that name and mode. A mirrored disk is deleted from the
     * state, and `copy` is the `file` disk with the data of the owner's replica that is kept instead.
     */
    detach: maybe(
      z
        .array(
          z.strictObject({
            uuid: is.id,
            name: z.nullable(is.name),
            mode: z.enum(['rw', 'ro']),
            copy: maybe(z.strictObject({ uuid: is.id, logical_id: is.logicalId })),
          }),
        )
        .max(limits.disks_per_instance),
    ),
  },
  /** Deletes a detached disk from the state, unless it has changed since it had that serial number. */
  'disk-remove': { uuid: is.id, if_serial: is.count },
  /** Sets the instance's NICs. Addresses are as in `instance-add`. Result: the NICs. */
  'instance-nics': {
    uuid: is.id,
    nics: is.nics,
  },
  /** Keeps these disks and NICs, as they are now, for the guest that is still running with them. */
  'devices-retire': {
    uuid: is.id,
    if_epoch: is.ordinal,
    disks: z.array(z.strictObject({ uuid: is.id, keep: z.boolean() })).max(limits.disks_per_instance),
    nics: z.array(is.id).max(limits.nics_per_instance),
  },
  /** Frees everything that `devices-retire` has kept. */
  'devices-release': { uuid: is.id },
  /**
   * Gives the instance to `node` for its boot `boot`, under an epoch that was never used before, and ends any
   * migration. Refused unless the epoch is `if_epoch` and `boot` is the node's current boot. With the evidence
   * `migrated`, the node must also be the target of the migration. Result: the new `Owner`.
   */
  'instance-owner': {
    uuid: is.id,
    if_epoch: is.ordinal,
    node: is.id,
    boot: is.count,
    evidence: is.evidence,
    /** After a migration: only the new owner's replicas count as in sync, although the others are complete too. */
    alone: z.exactOptional(z.literal(true)),
    /** An operator has decided to continue from replicas whose state is uncertain since a recovery. */
    doubted: z.exactOptional(z.literal(true)),
    /** An operator has decided to continue from the replicas that `node` has kept. */
    from_kept: z.exactOptional(z.literal(true)),
    /** After a migration: not all memory has arrived, so the source process must stay until `migration-end`. */
    postcopy: z.exactOptional(z.literal(true)),
  },
  /** Records that the guest is about to be migrated to `node`, in its boot `boot`. Result: the `Migration`. */
  'migration-begin': {
    uuid: is.id,
    if_epoch: is.ordinal,
    node: is.id,
    boot: is.count,
    job: is.jobId,
  },
  /**
   * Before the switch: the guest stays where it is, and the target can never take it over. After the switch: the
   * source process is no longer needed. Does nothing unless this job has a migration.
   */
  'migration-end': {
    uuid: is.id,
    job: is.jobId,
  },
  /**
   * Only the owner's replicas of these disks are in sync from now on, each under a new epoch. Refused unless the
   * instance and every disk are in the epochs named.
   */
  'mirror-alone': {
    uuid: is.id,
    if_epoch: is.ordinal,
    disks: disksInEpoch,
    /** Sets `activated` of these disks. Without it, that mark is cleared. */
    activated: z.exactOptional(z.literal(true)),
  },
  /** Records a larger size for a disk of the instance `uuid`. Its replicas are grown afterwards (apply-disk.ts). */
  'disk-grow': {
    uuid: is.id,
    if_epoch: is.ordinal,
    disk: is.id,
    /** MiB. */
    size: z.int().min(1).max(limits.disk_mib),
  },
  /** Both replicas of these disks are identical: the guest was paused with no write in flight, and has stopped. */
  'mirror-even': {
    uuid: is.id,
    if_epoch: is.ordinal,
    disks: disksInEpoch,
  },
  /** The owner's replica of this disk has returned an I/O error. */
  'mirror-failed': {
    uuid: is.id,
    if_epoch: is.ordinal,
    disk: is.id,
  },
  /** Both replicas have every acknowledged write, and in this epoch no write is acknowledged before both have it. */
  'mirror-in-sync': {
    uuid: is.id,
    if_epoch: is.ordinal,
    disk: is.id,
    if_disk_epoch: is.ordinal,
  },
  /**
   * Moves the secondary replicas of all the instance's disks to `node`, or drops them if that is null. The new
   * replicas start out of sync.
   */
  'mirror-secondary': {
    uuid: is.id,
    if_epoch: is.ordinal,
    node: z.nullable(is.id),
    /** Which former replicas are kept until the new ones are in sync (apply-kept.ts). Absent: none. */
    keep: z.exactOptional(z.enum(['all', 'earlier'])),
  },
  /** The node has removed its stale replica of the disk. Does nothing if it had none, or the disk is gone. */
  'mirror-copy-gone': {
    disk: is.id,
    node: is.id,
  },
  'instance-remove': {
    uuid: is.id,
    if_epoch: ifEpoch,
  },
  /** Adds first, then removes. Ganeti's limits apply. */
  tags: {
    kind: z.enum(['cluster', 'nodegroup', 'node', 'instance', 'network']),
    uuid: z.union([z.literal(''), is.id]),
    add: is.tags,
    remove: is.tags,
  },
  /**
   * Result: the job ids, in order; for a known request id, the same ids as before. A negative `depends[].job` counts
   * back within this request, so -1 is the previous job.
   */
  'job-submit': {
    request_id: is.id,
    jobs: z
      .array(
        z.strictObject({
          ops: z.array(is.opInput).min(1).max(limits.ops_per_job),
          priority: is.priority,
          depends: z.array(is.dependency).max(limits.depends_per_job),
          reason: is.reasonTrail,
        }),
      )
      .min(1)
      .max(limits.jobs_per_submit),
  },
  /** Starts a queued or waiting job, and records its locks. */
  'job-start': {
    job: is.jobId,
    locks: z.array(is.lockRequest).max(limits.locks_per_job),
    /** The UUIDs of further nodes whose locks it shares, separated by spaces. */
    shared_nodes: maybe(
      z
        .string()
        .min(1)
        .max(40 * limits.locks_per_job),
    ),
  },
  'job-cancel': {
    job: is.jobId,
    /** A job that has already ended is left unchanged, without an error. */
    or_ended: maybe(z.literal(true)),
    /** A job that has started is left unchanged, as in Ganeti. */
    unless_begun: maybe(z.literal(true)),
    /** Becomes the result of the opcodes that never started. */
    why: maybe(is.text),
  },
  /** Creates a job filter, or replaces the one with this uuid. Result: the uuid. */
  'filter-set': { filter: is.newFilter },
  'filter-remove': { uuid: is.id },
  /** Sets whether new jobs are refused. Jobs that the cluster submits itself are still accepted. */
  'queue-drain': { drained: z.boolean() },
  'job-priority': {
    job: is.jobId,
    priority: is.priority,
  },
  /** Marks jobs that have not started as `waiting` for locks, or as `queued` again. */
  'jobs-wait': {
    jobs: z.array(is.jobId).max(limits.pending_jobs),
    waiting: z.boolean(),
  },
  /** A running job releases these locks. */
  'job-unlock': {
    job: is.jobId,
    locks: z.array(is.text),
  },
  /**
   * Makes a job wait at its next hold point, for the reason `why`; null lets it continue. Only some opcodes have
   * hold points.
   */
  'job-hold': {
    job: is.jobId,
    why: z.nullable(is.text),
  },
  'op-start': { ...opAt, version: is.ordinal },
  'op-log': { ...opAt, kind: is.name, text: is.anything },
  'op-end': {
    ...opAt,
    status: z.enum(['success', 'error', 'canceled']),
    result: is.anything,
  },
  /** Ends the job and removes its steps. Opcodes that have not ended become `canceled` or `error`. */
  'job-end': {
    job: is.jobId,
    status: z.enum(['success', 'error', 'canceled']),
  },
  /** Refused for a job that has not ended. */
  'job-archive': {
    jobs: z.array(is.jobId).max(limits.finished_jobs + limits.pending_jobs),
  },
  'step-begin': { step: is.newStep },
  /**
   * Records the step's result together with its changes: either all `commands` are applied and the step has its
   * result, or nothing changes. A step that only changes the configuration or records a value begins and ends in one
   * entry, and is then given in `begin`.
   */
  'step-end': {
    ...opAt,
    step: z
      .int()
      .min(0)
      .max(limits.steps_per_op - 1),
    begin: z.nullable(is.newStep),
    status: z.enum(['done', 'failed', 'node-lost', 'undone']),
    result: is.anything,
    commands: innerCommands,
  },
  /** Applies all of the commands or none. */
  batch: { commands: innerCommands },
};

type Fields = typeof fields;

/** zod's type for an object without fields allows no other fields either. */
type Checked<T extends keyof Fields> = Immutable<
  { type: T; time: number } & (keyof Fields[T] extends never ? unknown : z.output<z.ZodObject<Fields[T]>>)
>;

// A schema cannot have a type that is derived from itself, so the nested commands get their type here.
interface StepEnd extends Checked<'step-end'> {
  readonly commands: readonly Command[];
}
interface Batch extends Checked<'batch'> {
  readonly commands: readonly Command[];
}
type Simple = Exclude<keyof Fields, 'step-end' | 'batch'>;

export type Command = { [T in Simple]: Checked<T> }[Simple] | StepEnd | Batch;

const schemas: ReadonlyMap<unknown, z.ZodType> = new Map(
  Object.entries(fields).map(([type, own]) => [
    type,
    z.strictObject({ type: z.literal(type), time: is.time, ...own }),
  ]),
);

/** Throws `Refused` ('invalid') naming the field, its value and what was expected. */
export function checkCommand(value: unknown): Command {
  const type = typeof value === 'object' && value !== null && 'type' in value ? value.type : undefined;
  const schema = schemas.get(type);
  if (schema === undefined)
    return refuse(
      'invalid',
      `unknown command ${shown(type)}: expected one of ${[...schemas.keys()].join(', ')}`,
    );
  checkShape(schema, value, String(type));
  return value as Command;
}

/** Checks `value` against a schema that changes nothing in it. */
export function checkShape(schema: z.ZodType, value: unknown, what: string): void {
  const outcome = schema.safeParse(value, { reportInput: true });
  if (outcome.success) return;
  const issue = outcome.error.issues[0]!;
  const keys = issue.path.map(String);
  // A user who changes a field knows its name, but not the name of the command.
  const path = (keys[0] === 'changes' && keys.length > 1 ? keys.slice(1) : [what, ...keys]).join('.');
  const got =
    issue.code === 'custom' || issue.code === 'unrecognized_keys' ? '' : ` (got ${shown(issue.input)})`;
  refuse('invalid', `${path}: ${issue.message}${got}`);
}
