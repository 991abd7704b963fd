/**
 * The shape of every object in the state, as zod schemas: the cheap second look that a command gets when it is applied.
 * Strict: an unknown field is refused, because a replica that knows it and one that does not would part ways.
 */

import * as z from 'zod';
import { type ClusterParameterWith, cluster_parameters } from './cluster-parameters.ts';
import { ha_parameters } from './ha-parameters.ts';
import { checkIPolicyParts } from './ipolicy.ts';
import { compileJobFilter } from './job-filter.ts';
import { limits } from './limits.ts';
import type {
  Balancing,
  Disk,
  DiskMirror,
  Evidence,
  GroupIPolicy,
  IPolicy,
  JobFilter,
  LockRequest,
  Network,
  Nic,
  Node,
  NodeGroup,
  NodeWatchdog,
  OpInput,
  OpStatus,
  Owner,
  Params,
  Step,
  WatchdogTest,
  Word,
} from './model.ts';
import { address_wishes } from './pool.ts';
import { shapeOf } from './table-schema.ts';
import {
  checkDirectory,
  checkHostName,
  checkId,
  checkInstanceName,
  checkIp,
  checkMac,
  checkMacPrefix,
  checkTag,
  type Verdict,
} from './validate.ts';

function checked(check: (text: string) => Verdict): z.ZodString {
  return z.string().check((context) => {
    const wrong = check(context.value);
    if (wrong !== null) context.issues.push({ code: 'custom', message: wrong, input: context.value });
  });
}

export const hostName = checked(checkHostName);
export const instanceName = checked(checkInstanceName);
export const id = checked(checkId);
export const tag = checked(checkTag);
export const ip = checked(checkIp);
export const text = z.string().max(limits.text_chars);
export const name = z.string().min(1).max(limits.name_chars);
/** Seconds since 1970. */
export const time = z.number().min(0).max(1e11);
export const count = z.int().min(0);
export const ordinal = z.int().min(1);
/** Job ids fit their keys. */
export const jobId = z.int().min(1).max(999_999_999_999);
export const tags = z.array(tag).max(limits.tags_per_object);
export const priority = z.int().min(-20).max(19);

const shortKey = z.string().min(1).max(limits.id_chars);
export const params: z.ZodType<Params> = z
  .record(shortKey, z.union([text, z.number(), z.boolean(), z.null()]))
  .refine((value) => Object.keys(value).length <= limits.params, {
    message: `expected ${limits.params} parameters at most`,
  });
const paramsByName = z.record(shortKey, params);
export const static_state = {
  hv_state_static: z.exactOptional(paramsByName),
  disk_state_static: z.exactOptional(z.record(shortKey, paramsByName)),
};
/** null: not set. */
export const sealedParams: z.ZodType<Params> = z
  .record(shortKey, z.nullable(z.string().max(limits.sealed_chars)))
  .refine((value) => Object.keys(value).length <= limits.params, {
    message: `expected ${limits.params} parameters at most`,
  });

const item = { uuid: id, serial_no: count, ctime: time, mtime: time };

export const ha_fields = shapeOf(ha_parameters, {});

/** A lease must outlast a few lost renewals, or one dropped packet pauses guests. */
export const haParams = z.strictObject(ha_fields).refine((ha) => ha.lease_ms >= 3 * ha.renew_ms, {
  message: 'lease_ms must be at least three times renew_ms',
});

/** What is in it; whether it fits together is for the command that has the other half of it to say. */
function ipolicyParts<T>(of: 'cluster' | 'group'): z.ZodType<T> {
  return z.custom<T>().check((context) => {
    const wrong = checkIPolicyParts(context.value, of);
    if (wrong !== null) context.issues.push({ code: 'custom', message: wrong, input: context.value });
  });
}

const clusterIPolicy = ipolicyParts<Partial<IPolicy>>('cluster');
export const groupIPolicy = ipolicyParts<GroupIPolicy>('group');
export const allocPolicy = z.enum(['preferred', 'last_resort', 'unallocable']);

const gain = z.number().min(0).max(1_000);
export const balancing: z.ZodType<Balancing> = z
  .strictObject({
    moves_per_hour: z.int().min(1).max(60),
    start_gain: gain,
    min_gain: gain,
    gain_per_gib: gain,
    gain_per_down_s: gain,
    allow_restart: z.boolean(),
  })
  .refine((given) => given.start_gain >= given.min_gain, {
    message: 'start_gain is less than min_gain: expected at least as much',
  });
const osNames = z.array(name).max(limits.os_names);
const sealed = z.string().max(limits.sealed_chars);

const structured_parameters = {
  enabled_hypervisors: z.array(name).min(1).max(16),
  enabled_disk_templates: z.array(name).min(1).max(16),
  hvparams: paramsByName,
  os_hvp: z.record(shortKey, paramsByName),
  beparams: params,
  nicparams: params,
  ndparams: params,
  diskparams: paramsByName,
  osparams: paramsByName,
  hidden_os: osNames,
  blacklisted_os: osNames,
  uid_pool: z.array(z.tuple([z.int().min(1), z.int().min(1)])).max(limits.uid_ranges),
  ha: haParams,
  balancing: z.nullable(balancing),
  ipolicy: clusterIPolicy,
} satisfies Record<ClusterParameterWith<{ type: { kind: 'structured' } }>, z.ZodType>;

/** The fields that `cluster-set` can change. */
export const cluster_fields = {
  cluster_name: hostName,
  ...shapeOf(cluster_parameters, {
    ...structured_parameters,
    master_ip: z.union([z.literal(''), ip]),
    mac_prefix: checked(checkMacPrefix),
    file_storage_dir: checked(checkDirectory),
    shared_file_storage_dir: checked(checkDirectory),
    admission_loss: z
      .string()
      .max(cluster_parameters.admission_loss.type.max_chars)
      .regex(/^([1-3]|[^:@\s\d][^:@\s]*)$/, 'expected 1 to 3, or a failure domain level such as rack'),
  }),
  ...static_state,
  /** 2 (IPv4) or 10 (IPv6). */
  primary_ip_family: z.literal([2, 10]),
  /** True while the master IP is deactivated. */
  master_ip_down: z.exactOptional(z.boolean()),
  /** The CA certificate (PEM) of the remote API; its key is never stored here. Absent or '' until one is created. */
  rapi_authority: z.exactOptional(text),
  /** An operator's own certificate and key for the remote API, encrypted. A change to '' removes it. */
  rapi_pem: z.exactOptional(sealed),
  /** The public key with which secrets are encrypted for the nodes. Once set, it never changes. */
  secrets_key: z.exactOptional(text),
  /** The secret shared by clusters that move instances between them, encrypted. */
  cluster_domain_secret: z.exactOptional(sealed),
  /** Like `osparams`, with encrypted values. */
  osparams_private_cluster: z.exactOptional(z.record(shortKey, sealedParams)),
  /** Only `cluster recover` raises it. */
  generation: count,
  /** The feature level that an agent must support to take part. */
  feature_level: count,
};

export const cluster = z.strictObject({ ...item, tags, ...cluster_fields });

export const group_fields = {
  name,
  alloc_policy: allocPolicy,
  ndparams: params,
  diskparams: paramsByName,
  ipolicy: groupIPolicy,
};

/** A node group as `group-add` carries it. */
export const newGroup = z.strictObject({
  uuid: id,
  tags,
  ...group_fields,
  ...static_state,
  ipolicy: z.exactOptional(groupIPolicy),
  networks: z.exactOptional(paramsByName),
});

export const nodeGroup: z.ZodType<NodeGroup> = newGroup.extend(item);

export const addresses = z.array(z.string().min(1).max(512)).max(32);
export const nodeHealth = z.enum(['member', 'lost', 'fenced', 'returning']);

export const powerOffState = z.enum(['begun', 'done', 'failed']);

export const hookNames = z.array(name).max(limits.hooks);

export const watchdogTest: z.ZodType<WatchdogTest> = z.strictObject({
  identity: text,
  timeout_ms: count,
  boot: count,
  lived_ms: count,
});

export const watchdog: z.ZodType<NodeWatchdog> = z.strictObject({
  identity: text,
  timeout_ms: count,
  boot: count,
  time_only: text,
  test: z.exactOptional(watchdogTest),
});

export const returns = z.enum(['drained', 'undrained']);

export const word: z.ZodType<Word> = z.strictObject({ boot: count, by: name, time, text });

export const nodeCondition = z.enum(['suspect', 'repaired', 'heard']);

export const node: z.ZodType<Node> = z.strictObject({
  ...item,
  tags,
  name: hostName,
  member: ordinal,
  peer_id: id,
  joined_in: z.exactOptional(id),
  addresses,
  primary_ip: ip,
  secondary_ip: ip,
  group: id,
  offline: z.boolean(),
  drained: z.boolean(),
  master_candidate: z.boolean(),
  master_capable: z.boolean(),
  vm_capable: z.boolean(),
  ndparams: params,
  ...static_state,
  powered: z.exactOptional(z.boolean()),
  power_off: z.exactOptional(
    z.strictObject({
      boot: count,
      time,
      tries: ordinal,
      state: powerOffState,
      reason: text,
      result: text,
    }),
  ),
  word: z.exactOptional(word),
  returns: z.exactOptional(returns),
  ailing: z.exactOptional(z.strictObject({ since: time, text, clock_off: z.exactOptional(z.number()) })),
  noted: z.exactOptional(
    z.strictObject({
      condition: nodeCondition,
      reason: text,
      time,
      suspect_count: count,
      repaired_count: count,
    }),
  ),
  hooks: z.exactOptional(hookNames),
  watchdog: z.exactOptional(watchdog),
  disarmed: z.exactOptional(id),
  secrets_key: z.exactOptional(text),
  boot: count,
  health: nodeHealth,
  health_since: time,
  health_reason: text,
});

export const owner: z.ZodType<Owner> = z.strictObject({ node: id, boot: count, epoch: ordinal });

export const evidence: z.ZodType<Evidence> = z.strictObject({
  kind: z.enum(['create', 'stopped', 'migrated', 'boot', 'power', 'released', 'word', 'horizon']),
  text,
});

/** Whether they fit together is for `checkNetwork` to say. */
export const network_fields = {
  name,
  network: z.nullable(name),
  gateway: z.nullable(ip),
  network6: z.nullable(name),
  gateway6: z.nullable(ip),
  mac_prefix: z.nullable(checked(checkMacPrefix)),
};
export const ranges = z.array(name).max(limits.reserved_ranges);
export const newNetwork: z.ZodType<Omit<Network, 'serial_no' | 'ctime' | 'mtime'>> = z.strictObject({
  uuid: id,
  tags,
  ...network_fields,
  reserved: ranges,
});

const address = z.union([z.enum(address_wishes), ip]);
const nic: z.ZodType<Nic> = z.strictObject({
  uuid: id,
  name: z.nullable(name),
  mac: checked(checkMac),
  ip: z.nullable(address),
  more_ips: z.exactOptional(z.array(address).max(limits.addresses_per_nic - 1)),
  network: z.nullable(name),
  nicparams: params,
  slot: z.exactOptional(z.int().min(0).max(31)),
});

export const nics = z.array(nic).max(limits.nics_per_instance);

export const adminState = z.enum(['up', 'down', 'offline']);
export const adminStateSource = z.enum(['admin', 'user']);

/** An instance as `instance-add` carries it. */
export const newInstance = z.strictObject({
  uuid: id,
  tags,
  name: instanceName,
  primary_node: id,
  os: text,
  hypervisor: name,
  hvparams: params,
  beparams: params,
  osparams: params,
  osparams_private: z.exactOptional(sealedParams),
  forthcoming: z.exactOptional(z.literal(true)),
  admin_state: adminState,
  admin_state_source: adminStateSource,
  disk_template: name,
  disks: z.array(id).max(limits.disks_per_instance),
  nics,
});

const diskMirror: z.ZodType<DiskMirror> = z.strictObject({
  nodes: z.array(id).min(1).max(2),
  epoch: ordinal,
  in_sync: z.array(id).min(1).max(2),
  since: ordinal,
  even: z.exactOptional(z.literal(true)),
  own_failed: z.exactOptional(z.literal(true)),
  stale: z.exactOptional(z.array(id).max(limits.stale_copies)),
});

/** Where a disk's data is. */
export const logicalId = z.array(z.union([text, z.number()])).max(16);

/** A disk as `instance-add` carries it. */
export const newDisk: z.ZodType<Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>> = z.strictObject({
  uuid: id,
  name: z.nullable(name),
  dev_type: name,
  size: z.int().min(1).max(limits.disk_mib),
  mode: z.enum(['rw', 'ro']),
  logical_id: logicalId,
  iv_name: name,
  instance: id,
  mirror: z.exactOptional(diskMirror),
});

export const opStatus: z.ZodType<OpStatus> = z.enum([
  'queued',
  'waiting',
  'canceling',
  'running',
  'canceled',
  'success',
  'error',
]);

/** An opcode's own parameters are its own business. */
export const opInput: z.ZodType<OpInput> = z.looseObject({
  OP_ID: z.string().regex(/^OP_[A-Z0-9_]{1,60}$/, 'expected an opcode like OP_INSTANCE_CREATE'),
});

export const lockRequest: z.ZodType<LockRequest> = z.strictObject({
  name: z.string().min(1).max(300),
  exclusive: z.boolean(),
});

export const reasonTrail = z.array(z.tuple([text, text, z.number()])).max(100);

/** A rule of the queue as `filter-set` carries it. */
export const newFilter: z.ZodType<Omit<JobFilter, 'watermark'>> = z
  .strictObject({
    uuid: id,
    priority: z.int().min(0).max(1_000_000),
    predicates: z.array(z.tuple([text, z.unknown()])).max(limits.filter_predicates),
    action: z.union([
      z.enum(['ACCEPT', 'PAUSE', 'REJECT', 'CONTINUE']),
      z.tuple([z.literal('RATE_LIMIT'), z.int().min(1).max(limits.pending_jobs)]),
    ]),
    reason_trail: reasonTrail,
  })
  .check(({ value }) => {
    // Says by itself what is wrong.
    compileJobFilter({ predicates: value.predicates, watermark: 0 });
  });

/** Plain data of any shape: `plainData` has looked at it already. It may be absent; who stores it writes null then. */
export const anything = z.unknown().default(null);

export const newStep: z.ZodType<Omit<Step, 'status' | 'result'>> = z.strictObject({
  job: jobId,
  op: z
    .int()
    .min(0)
    .max(limits.ops_per_job - 1),
  step: z
    .int()
    .min(0)
    .max(limits.steps_per_op - 1),
  name: z.string().min(1).max(limits.text_chars),
  node: z.union([z.literal(''), id]),
  verb: z.string().max(limits.id_chars),
  args_hash: z.string().max(limits.id_chars),
  args: anything,
  undo: z.nullable(z.strictObject({ verb: z.string().min(1).max(limits.id_chars), args: anything })),
});
