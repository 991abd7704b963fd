/**
 * The shape of every command. `checkCommand` is the one gate through which a command enters the state: what passes it
 * has the type that it claims.
 */
import * as z from 'zod';
import { refuse, shown } from './apply/refused.ts';
import type { Command } from './commands.ts';
import { limits } from './limits.ts';
import * as is from './object-schemas.ts';

const at = { time: is.time };
const maybe = z.exactOptional;

function optional<T extends Record<string, z.ZodType>>(
  fields: T,
): { [K in keyof T]: z.ZodExactOptional<T[K]> } {
  const result: Partial<Record<keyof T, z.ZodType>> = {};
  for (const key of Object.keys(fields) as (keyof T)[]) result[key] = maybe(fields[key]!);
  return result as { [K in keyof T]: z.ZodExactOptional<T[K]> };
}

/** Looked into one by one when they are applied, each with an error of its own. */
const innerCommands = z
  .array(z.custom<Command>((value) => typeof value === 'object' && value !== null))
  .max(limits.commands_per_batch);

const dependency = z.strictObject({ job: z.int(), states: z.array(is.opStatus).max(7) });
const secretHash = z.string().regex(/^[0-9a-f]{64}$/, 'expected a SHA-256 in 64 lower-case hex digits');
const ifEpoch = z.nullable(is.ordinal);
const opAt = {
  job: is.jobId,
  op: z
    .int()
    .min(0)
    .max(limits.ops_per_job - 1),
};

const kept = {
  kept: maybe(z.record(is.id, z.strictObject({ serial_no: is.ordinal, ctime: is.time, mtime: is.time }))),
};

const schemas: { readonly [T in Command['type']]: z.ZodType<Extract<Command, { type: T }>> } = {
  'cluster-init': z.strictObject({
    type: z.literal('cluster-init'),
    ...at,
    cluster: is.cluster,
    group: is.nodeGroup,
    node: is.node,
  }),
  'cluster-set': z.strictObject({
    type: z.literal('cluster-set'),
    ...at,
    changes: z.strictObject({
      ...optional(is.cluster_fields),
      ha: maybe(z.strictObject(optional(is.ha_fields))),
    }),
  }),
  'cluster-destroy': z.strictObject({ type: z.literal('cluster-destroy'), ...at }),
  'group-set': z.strictObject({
    type: z.literal('group-set'),
    ...at,
    uuid: is.id,
    changes: z.strictObject({ ...optional(is.group_fields), ...is.static_state }),
  }),
  'group-add': z.strictObject({ type: z.literal('group-add'), ...at, group: is.newGroup, ...kept }),
  'group-remove': z.strictObject({ type: z.literal('group-remove'), ...at, uuid: is.id }),
  'cluster-recover': z.strictObject({
    type: z.literal('cluster-recover'),
    ...at,
    generation: is.count,
    node: is.id,
    words: z.array(is.id).max(1_000),
  }),
  'node-seen': z.strictObject({ type: z.literal('node-seen'), ...at, uuid: is.id }),
  'node-word': z.strictObject({
    type: z.literal('node-word'),
    ...at,
    uuid: is.id,
    vouch: maybe(z.strictObject({ boot: is.count, by: is.name, text: is.text })),
  }),
  'node-word-drop': z.strictObject({
    type: z.literal('node-word-drop'),
    ...at,
    uuid: is.id,
    boot: is.count,
  }),
  'ha-disarm': z.strictObject({
    type: z.literal('ha-disarm'),
    ...at,
    id: is.id,
    for_s: z.int().min(1).max(86_400),
  }),
  'ha-arm': z.strictObject({ type: z.literal('ha-arm'), ...at, id: is.id }),
  'node-armed': z.strictObject({ type: z.literal('node-armed'), ...at, uuid: is.id, id: is.id }),
  'instances-released': z.strictObject({
    type: z.literal('instances-released'),
    ...at,
    node: is.id,
    boot: is.count,
    epochs: z.array(z.strictObject({ uuid: is.id, epoch: is.ordinal })).max(2_000),
    text: is.text,
  }),
  'node-watchdog': z.strictObject({
    type: z.literal('node-watchdog'),
    ...at,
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
  }),
  'node-hooks': z.strictObject({
    type: z.literal('node-hooks'),
    ...at,
    uuid: is.id,
    hooks: is.hookNames,
  }),
  'token-add': z.strictObject({
    type: z.literal('token-add'),
    ...at,
    id: is.id,
    secret_hash: secretHash,
    expires: is.time,
    group: is.id,
    master_capable: z.boolean(),
    vm_capable: z.boolean(),
    node: maybe(
      z.strictObject({ secondary_ip: maybe(is.ip), ndparams: maybe(is.params), ...is.static_state }),
    ),
  }),
  'api-token-add': z.strictObject({
    type: z.literal('api-token-add'),
    ...at,
    token: z.strictObject({
      name: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/, 'expected at most 63 of a-z, 0-9 and -'),
      uuid: is.id,
      secret_hash: secretHash,
      rights: z.array(z.string().max(512)).min(1).max(limits.rights_per_token),
      expires: z.nullable(is.time),
    }),
  }),
  'api-token-remove': z.strictObject({ type: z.literal('api-token-remove'), ...at, name: is.id }),
  'token-revoke': z.strictObject({ type: z.literal('token-revoke'), ...at, id: is.id }),
  'node-join': z.strictObject({
    type: z.literal('node-join'),
    ...at,
    token: is.id,
    secret_hash: secretHash,
    peer_id: is.id,
    uuid: is.id,
    name: is.hostName,
    addresses: is.addresses,
    primary_ip: is.ip,
    boot: is.count,
    life: maybe(is.id),
  }),
  'node-set': z.strictObject({
    type: z.literal('node-set'),
    ...at,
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
      returns: maybe(z.nullable(is.returns)),
    }),
  }),
  'node-remove': z.strictObject({ type: z.literal('node-remove'), ...at, uuid: is.id }),
  'node-boot': z.strictObject({ type: z.literal('node-boot'), ...at, uuid: is.id, boot: is.count }),
  'node-renew': z.strictObject({
    type: z.literal('node-renew'),
    ...at,
    uuid: is.id,
    if_member: is.count,
  }),
  'node-health': z.strictObject({
    type: z.literal('node-health'),
    ...at,
    uuid: is.id,
    health: is.nodeHealth,
    reason: is.text,
    if_boot: is.count,
  }),
  'node-power-off': z.strictObject({
    type: z.literal('node-power-off'),
    ...at,
    uuid: is.id,
    if_boot: is.count,
    state: is.powerOffState,
    text: is.text,
  }),
  'nodes-noted': z.strictObject({
    type: z.literal('nodes-noted'),
    ...at,
    notes: z.array(z.strictObject({ uuid: is.id, condition: is.nodeCondition, reason: is.text })),
  }),
  'node-ailing': z.strictObject({
    type: z.literal('node-ailing'),
    ...at,
    uuid: is.id,
    text: is.text,
    clock_off: z.exactOptional(z.number()),
  }),
  'network-add': z.strictObject({
    type: z.literal('network-add'),
    ...at,
    network: is.newNetwork,
    ...kept,
  }),
  'network-set': z.strictObject({
    type: z.literal('network-set'),
    ...at,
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
  }),
  'network-remove': z.strictObject({ type: z.literal('network-remove'), ...at, uuid: is.id }),
  'network-connect': z.strictObject({
    type: z.literal('network-connect'),
    ...at,
    uuid: is.id,
    group: is.id,
    nicparams: is.params,
  }),
  'network-disconnect': z.strictObject({
    type: z.literal('network-disconnect'),
    ...at,
    uuid: is.id,
    group: is.id,
  }),
  'instance-add': z.strictObject({
    type: z.literal('instance-add'),
    ...at,
    instance: is.newInstance,
    disks: z.array(is.newDisk).max(limits.disks_per_instance),
    boot: is.count,
    ...kept,
  }),
  'instance-set': z.strictObject({
    type: z.literal('instance-set'),
    ...at,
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
      home: maybe(z.nullable(is.id)),
    }),
  }),
  'instance-disks': z.strictObject({
    type: z.literal('instance-disks'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    disk_template: is.name,
    disks: z.array(is.newDisk).min(1).max(limits.disks_per_instance),
    owner: maybe(z.strictObject({ node: is.id, boot: is.count, evidence: is.evidence })),
  }),
  'instance-rename': z.strictObject({
    type: z.literal('instance-rename'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    name: is.instanceName,
  }),
  'disks-set': z.strictObject({
    type: z.literal('disks-set'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    disks: z.array(is.newDisk).max(limits.disks_per_instance),
    attach: maybe(
      z
        .array(z.strictObject({ uuid: is.id, if_serial: is.count, copy: maybe(is.id) }))
        .max(limits.disks_per_instance),
    ),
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
  }),
  'disk-remove': z.strictObject({ type: z.literal('disk-remove'), ...at, uuid: is.id, if_serial: is.count }),
  'instance-nics': z.strictObject({
    type: z.literal('instance-nics'),
    ...at,
    uuid: is.id,
    nics: is.nics,
  }),
  'devices-retire': z.strictObject({
    type: z.literal('devices-retire'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    disks: z.array(z.strictObject({ uuid: is.id, keep: z.boolean() })).max(limits.disks_per_instance),
    nics: z.array(is.id).max(limits.nics_per_instance),
  }),
  'devices-release': z.strictObject({ type: z.literal('devices-release'), ...at, uuid: is.id }),
  'instance-owner': z.strictObject({
    type: z.literal('instance-owner'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    node: is.id,
    boot: is.count,
    evidence: is.evidence,
    alone: z.exactOptional(z.literal(true)),
    doubted: z.exactOptional(z.literal(true)),
    postcopy: z.exactOptional(z.literal(true)),
  }),
  'migration-begin': z.strictObject({
    type: z.literal('migration-begin'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    node: is.id,
    boot: is.count,
    job: is.jobId,
  }),
  'migration-end': z.strictObject({
    type: z.literal('migration-end'),
    ...at,
    uuid: is.id,
    job: is.jobId,
  }),
  'mirror-alone': z.strictObject({
    type: z.literal('mirror-alone'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    disks: z
      .array(z.strictObject({ uuid: is.id, if_epoch: is.ordinal }))
      .min(1)
      .max(limits.disks_per_instance),
  }),
  'disk-grow': z.strictObject({
    type: z.literal('disk-grow'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    disk: is.id,
    size: z.int().min(1).max(limits.disk_mib),
  }),
  'mirror-even': z.strictObject({
    type: z.literal('mirror-even'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    disks: z
      .array(z.strictObject({ uuid: is.id, if_epoch: is.ordinal }))
      .min(1)
      .max(limits.disks_per_instance),
  }),
  'mirror-failed': z.strictObject({
    type: z.literal('mirror-failed'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    disk: is.id,
  }),
  'mirror-in-sync': z.strictObject({
    type: z.literal('mirror-in-sync'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    disk: is.id,
    if_disk_epoch: is.ordinal,
  }),
  'mirror-secondary': z.strictObject({
    type: z.literal('mirror-secondary'),
    ...at,
    uuid: is.id,
    if_epoch: is.ordinal,
    node: z.nullable(is.id),
  }),
  'mirror-copy-gone': z.strictObject({
    type: z.literal('mirror-copy-gone'),
    ...at,
    disk: is.id,
    node: is.id,
  }),
  'instance-remove': z.strictObject({
    type: z.literal('instance-remove'),
    ...at,
    uuid: is.id,
    if_epoch: ifEpoch,
  }),
  tags: z.strictObject({
    type: z.literal('tags'),
    ...at,
    kind: z.enum(['cluster', 'nodegroup', 'node', 'instance', 'network']),
    uuid: z.union([z.literal(''), is.id]),
    add: is.tags,
    remove: is.tags,
  }),
  'job-submit': z.strictObject({
    type: z.literal('job-submit'),
    ...at,
    request_id: is.id,
    jobs: z
      .array(
        z.strictObject({
          ops: z.array(is.opInput).min(1).max(limits.ops_per_job),
          priority: is.priority,
          depends: z.array(dependency).max(limits.depends_per_job),
          reason: is.reasonTrail,
        }),
      )
      .min(1)
      .max(limits.jobs_per_submit),
  }),
  'job-start': z.strictObject({
    type: z.literal('job-start'),
    ...at,
    job: is.jobId,
    locks: z.array(is.lockRequest).max(limits.locks_per_job),
  }),
  'job-cancel': z.strictObject({
    type: z.literal('job-cancel'),
    ...at,
    job: is.jobId,
    or_ended: maybe(z.literal(true)),
    unless_begun: maybe(z.literal(true)),
    why: maybe(is.text),
  }),
  'filter-set': z.strictObject({ type: z.literal('filter-set'), ...at, filter: is.newFilter }),
  'filter-remove': z.strictObject({ type: z.literal('filter-remove'), ...at, uuid: is.id }),
  'queue-drain': z.strictObject({ type: z.literal('queue-drain'), ...at, drained: z.boolean() }),
  'job-priority': z.strictObject({
    type: z.literal('job-priority'),
    ...at,
    job: is.jobId,
    priority: is.priority,
  }),
  'jobs-wait': z.strictObject({
    type: z.literal('jobs-wait'),
    ...at,
    jobs: z.array(is.jobId).max(limits.pending_jobs),
    waiting: z.boolean(),
  }),
  'job-unlock': z.strictObject({
    type: z.literal('job-unlock'),
    ...at,
    job: is.jobId,
    locks: z.array(is.text),
  }),
  'job-hold': z.strictObject({
    type: z.literal('job-hold'),
    ...at,
    job: is.jobId,
    why: z.nullable(is.text),
  }),
  'op-start': z.strictObject({ type: z.literal('op-start'), ...at, ...opAt, version: is.ordinal }),
  'op-log': z.strictObject({ type: z.literal('op-log'), ...at, ...opAt, kind: is.name, text: is.anything }),
  'op-end': z.strictObject({
    type: z.literal('op-end'),
    ...at,
    ...opAt,
    status: z.enum(['success', 'error', 'canceled']),
    result: is.anything,
  }),
  'job-end': z.strictObject({
    type: z.literal('job-end'),
    ...at,
    job: is.jobId,
    status: z.enum(['success', 'error', 'canceled']),
  }),
  'job-archive': z.strictObject({
    type: z.literal('job-archive'),
    ...at,
    jobs: z.array(is.jobId).max(limits.finished_jobs + limits.pending_jobs),
  }),
  'step-begin': z.strictObject({ type: z.literal('step-begin'), ...at, step: is.newStep }),
  'step-end': z.strictObject({
    type: z.literal('step-end'),
    ...at,
    ...opAt,
    step: z
      .int()
      .min(0)
      .max(limits.steps_per_op - 1),
    begin: z.nullable(is.newStep),
    status: z.enum(['done', 'failed', 'node-lost', 'undone']),
    result: is.anything,
    commands: innerCommands,
  }),
  batch: z.strictObject({ type: z.literal('batch'), ...at, commands: innerCommands }),
};

/** Throws `Refused` ('invalid') naming the field, its value and what was expected. */
export function checkCommand(value: unknown): Command {
  const type = typeof value === 'object' && value !== null && 'type' in value ? value.type : undefined;
  if (typeof type !== 'string' || !Object.hasOwn(schemas, type)) {
    return refuse(
      'invalid',
      `unknown command ${shown(type)}: expected one of ${Object.keys(schemas).join(', ')}`,
    );
  }
  checkShape(schemas[type as Command['type']], value, type);
  return value as Command;
}

/** Checks `value` against a schema that changes nothing in it. */
export function checkShape(schema: z.ZodType, value: unknown, what: string): void {
  const outcome = schema.safeParse(value, { reportInput: true });
  if (outcome.success) return;
  const issue = outcome.error.issues[0]!;
  const path = [what, ...issue.path.map(String)].join('.');
  const got =
    issue.code === 'custom' || issue.code === 'unrecognized_keys' ? '' : ` (got ${shown(issue.input)})`;
  refuse('invalid', `${path}: ${issue.message}${got}`);
}
