/**
 * The objects of the state as commands carry them. model.ts derives their types from these schemas. The schemas are strict:
 * an unknown field is refused, because a replica that knows it and one that does not would diverge.
 */

import * as z from 'zod';
import { type ClusterParameterWith, cluster_parameters } from './cluster/cluster-parameters.ts';
import { checkIPolicyParts, type GroupIPolicy, type IPolicy } from './cluster/ipolicy.ts';
import { checkVolumePattern } from './disks/reserved-volumes.ts';
import { disk_roles } from './disks/state-disks.ts';
import { ha_parameters } from './ha/ha-parameters.ts';
import { compileJobFilter } from './jobs/job-filter.ts';
import { limits } from './limits.ts';
import { address_wishes } from './networks/addresses.ts';
import { shapeOf } from './table-schema.ts';
import {
  checkDirectory,
  checkHostName,
  checkId,
  checkImageName,
  checkInstanceName,
  checkIp,
  checkMac,
  checkMacPrefix,
  checkTag,
  checkVolumeGroupName,
  type Verdict,
} from './validate.ts';
import type { Params } from './value-types.ts';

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
/** Sorted and unique in the state. */
export const tags = z.array(tag).max(limits.tags_per_object);
export const priority = z.int().min(-20).max(19);

const shortKey = z.string().min(1).max(limits.id_chars);
export const params: z.ZodType<Params> = z
  .record(shortKey, z.union([text, z.number(), z.boolean(), z.null()]))
  .refine((value) => Object.keys(value).length <= limits.params, {
    message: `expected ${limits.params} parameters at most`,
  });
const paramsByName = z.record(shortKey, params);
/**
 * What operators record about the resources of hosts, as in Ganeti. Placement ignores it and uses what the nodes
 * report.
 */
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

/** Checks each part by itself. Applying the command checks that they fit together with the inherited parts. */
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
/** The settings of automatic balancing. A gain is a decrease of the cluster's score. */
export const balancing = z
  .strictObject({
    moves_per_hour: z.int().min(1).max(60),
    /** Balancing starts when all moves together would gain this much, and continues while a move gains `min_gain`. */
    start_gain: gain,
    min_gain: gain,
    /** The extra gain that a move needs for each GiB that it copies. */
    gain_per_gib: gain,
    /** The extra gain that a move needs for each second of downtime. */
    gain_per_down_s: gain,
    /** Instances that cannot be migrated may be stopped and started on another node. */
    allow_restart: z.boolean(),
  })
  .refine((given) => given.start_gain >= given.min_gain, {
    message: 'start_gain must not be less than min_gain',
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
  reserved_lvs: z.array(checked(checkVolumePattern)).max(100),
  enabled_data_collectors: z.record(name, z.boolean()),
  data_collector_interval: z.record(name, z.int().min(1)),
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
    volume_group_name: checked(checkVolumeGroupName),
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
  /** Only the parts that differ from the cluster's policy. */
  ipolicy: z.exactOptional(groupIPolicy),
  /** The networks that its nodes are connected to, by uuid, each with `mode`, `link` and `vlan`. */
  networks: z.exactOptional(paramsByName),
});

export const nodeGroup = newGroup.extend(item);

export const addresses = z.array(z.string().min(1).max(512)).max(32);
export const nodeHealth = z.enum(['member', 'lost', 'fenced', 'returning']);

export const powerOffState = z.enum(['begun', 'done', 'failed']);

export const hookNames = z.array(name).max(limits.hooks);

/** These words become part of QEMU's command line. */
const cpuWords = z.array(z.string().regex(/^[\w.-]{1,64}$/)).max(512);

/** The CPUs that a node can give guests under one accelerator (hypervisors/common-cpu.ts). */
export const cpuSupport = z.strictObject({
  accel: z.enum(['kvm', 'tcg']),
  /** The host's CPU vendor; '' under emulation. */
  vendor: z.string().max(64),
  /** QEMU's versioned names, the best model first. */
  models: cpuWords,
  /** Flags that can be added to any of the models. */
  flags: cpuWords,
});

/** A successful test: the watchdog was no longer fed, and the host ran for `lived_ms` and came back in a later boot. */
export const watchdogTest = z.strictObject({
  identity: text,
  timeout_ms: count,
  /** The boot that the reset ended. */
  boot: count,
  lived_ms: count,
});

/** The device that resets a host whose keeper hangs. */
export const watchdog = z.strictObject({
  /** The driver's name for it; '' if it is no longer in use. */
  identity: text,
  /** Within one boot it only rises, because a keeper with the longer timeout may still be running. */
  timeout_ms: count,
  boot: count,
  /** Why it cannot be relied on when the whole host hangs; '' if it can. */
  time_only: text,
  /** Absent until it has been seen to reset the host. */
  test: z.exactOptional(watchdogTest),
});

export const returns = z.enum(['drained', 'undrained']);

/**
 * A manual fence confirmation: the host is off and will not come back with its guests. It is valid for this boot
 * only.
 */
export const word = z.strictObject({
  boot: count,
  /** Who confirmed it. */
  by: name,
  time,
  /** How they know; may be ''. */
  text,
});

export const nodeCondition = z.enum(['suspect', 'repaired', 'heard']);

/**
 * A leader's remark on a node, besides its health; `heard` ends the other two conditions. No decision depends on it.
 */
export const nodeNote = z.strictObject({ uuid: id, condition: nodeCondition, reason: text });

/** Changes of balloon targets. `name` is that of the instance. */
export const balloonChanges = z
  .array(z.strictObject({ name: text, from_mib: count, to_mib: count, why: text }))
  .max(limits.balloon_changes);

export const node = z.strictObject({
  ...item,
  tags,
  name: hostName,
  /** Its member number in the Raft group, which is never reused. */
  member: ordinal,
  peer_id: id,
  /** The run of its agent that asked to join, which may ask again. Absent for the cluster's first node. */
  joined_in: z.exactOptional(id),
  /** The multiaddrs at which the mesh reaches it. */
  addresses,
  primary_ip: ip,
  secondary_ip: ip,
  /** The uuid of its node group. */
  group: id,
  offline: z.boolean(),
  drained: z.boolean(),
  master_candidate: z.boolean(),
  master_capable: z.boolean(),
  vm_capable: z.boolean(),
  ndparams: params,
  ...static_state,
  /** The power state after the last out-of-band command, as Ganeti records it; it proves nothing. Absent means true. */
  powered: z.exactOptional(z.boolean()),
  /** The last time that a leader powered it off automatically. */
  power_off: z.exactOptional(
    z.strictObject({
      boot: count,
      time,
      /** Attempts in this boot. */
      tries: ordinal,
      /**
       * `begun`: no outcome has been recorded. `done`: the script succeeded; only the power status proves that the
       * host is off.
       */
      state: powerOffState,
      reason: text,
      /** '' while the state is `begun`. */
      result: text,
    }),
  ),
  /** The fence confirmation for this boot, if there is one. */
  word: z.exactOptional(word),
  /**
   * Set during an orderly shutdown of the host: the state in which the node comes back. Until then it takes no
   * instances.
   */
  returns: z.exactOptional(returns),
  /** Set while the node is degraded: the host reports a fault, or the leader has found its clock rate to be wrong. */
  ailing: z.exactOptional(
    z.strictObject({
      since: time,
      text,
      /** The fraction by which its clock is faster than the others; negative if it is slower. */
      clock_off: z.exactOptional(z.number()),
    }),
  ),
  /** The last {@link nodeNote}, and how many there have been. */
  noted: z.exactOptional(
    z.strictObject({
      condition: nodeCondition,
      reason: text,
      time,
      suspect_count: count,
      repaired_count: count,
    }),
  ),
  /** The last changes that automatic ballooning made here. Every replica turns them into events. */
  ballooned: z.exactOptional(z.strictObject({ serial: count, time, changes: balloonChanges })),
  /** The operations for which it has hook scripts, such as `instance-add-pre`. */
  hooks: z.exactOptional(hookNames),
  /** As the node last reported it, the accelerator of new guests first. */
  cpu_support: z.exactOptional(z.array(cpuSupport).max(2)),
  watchdog: z.exactOptional(watchdog),
  /**
   * The disarming after which its keeper has not yet reported to be armed again. Until it does, missing heartbeats
   * prove nothing.
   */
  disarmed: z.exactOptional(id),
  /**
   * The private half of the cluster's `secrets_key`, encrypted with this node's key. Absent until the node is given
   * it.
   */
  secrets_key: z.exactOptional(text),
  /** The highest boot number that it was seen with. Ownership of an instance is valid for one boot. */
  boot: count,
  health: nodeHealth,
  health_since: time,
  health_reason: text,
});

/** Settings that a node has from the moment it joins. */
export const joinSettings = z.strictObject({
  secondary_ip: z.exactOptional(ip),
  ndparams: z.exactOptional(params),
  ...static_state,
});

export const secretHash = z
  .string()
  .regex(/^[0-9a-f]{64}$/, 'expected a SHA-256 in 64 lower-case hex digits');

/** Lets its bearer use the remote API. It is stored under its name. */
export const apiToken = z.strictObject({
  name: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9 and -'),
  /** Distinguishes its jobs from those of an earlier token with the same name. */
  uuid: id,
  secret_hash: secretHash,
  /** Each is `KIND:VERB,…[:NAME]` (api-token.ts). */
  rights: z.array(z.string().max(512)).min(1).max(limits.rights_per_token),
  /** null: it never expires. */
  expires: z.nullable(time),
});

/** A disk image or an ISO in the catalog. */
export const image = z.strictObject({
  /** Names its file on the nodes, so that a later image with the same name is not taken for it. */
  uuid: id,
  name: checked(checkImageName),
  /** The URL or path that it was added from. */
  source: text,
  format: z.enum(['raw', 'qcow2', 'vmdk', 'vdi', 'vhd', 'vhdx', 'iso']),
  /** Of the file, after it was unpacked. */
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  file_bytes: ordinal,
  /** The size of the disk that it describes. */
  disk_bytes: ordinal,
  /** The uuids of the nodes that stored it when it was added. Others may have it too. */
  nodes: z.array(id).max(16),
});

/** Who may run an instance. Every change raises `epoch` and is conditional on the old one. */
export const owner = z.strictObject({
  /** The uuid of the node. */
  node: id,
  boot: count,
  epoch: ordinal,
});

/** Why it was safe to start an instance on another node. */
export const evidence = z.strictObject({
  kind: z.enum(['create', 'stopped', 'migrated', 'boot', 'power', 'released', 'word', 'horizon']),
  text,
});

/** `checkNetwork` checks that they fit together. */
export const network_fields = {
  name,
  /** An IPv4 prefix such as `10.0.0.0/8`. A network has this, `network6`, or both. */
  network: z.nullable(name),
  gateway: z.nullable(ip),
  network6: z.nullable(name),
  gateway6: z.nullable(ip),
  /** The prefix of MAC addresses generated for its NICs; null for the cluster's. */
  mac_prefix: z.nullable(checked(checkMacPrefix)),
};
export const ranges = z.array(name).max(limits.reserved_ranges);
export const newNetwork = z.strictObject({
  uuid: id,
  tags,
  ...network_fields,
  /** Addresses of either family that instances may not get: `FIRST` or `FIRST-LAST`, sorted, and never adjacent. */
  reserved: ranges,
});

const address = z.union([z.enum(address_wishes), ip]);
export const nic = z.strictObject({
  uuid: id,
  name: z.nullable(name),
  mac: checked(checkMac),
  /** Its first address, which is an IPv4 address if it has one. */
  ip: z.nullable(address),
  /** Its addresses besides `ip`. */
  more_ips: z.exactOptional(z.array(address).max(limits.addresses_per_nic - 1)),
  /** The uuid of its network. */
  network: z.nullable(name),
  /** Only the mode, link and vlan that the NIC sets itself; empty for a NIC in a network. */
  nicparams: params,
  /**
   * The PCI slot that it had in Ganeti, because guests name NICs by it (`ens13`). If absent, the hypervisor chooses.
   */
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
  /** The uuid of the node that owns it; always equal to `owner.node`. */
  primary_node: id,
  /** `name` or `name+variant`; '' for none. */
  os: text,
  hypervisor: name,
  hvparams: params,
  beparams: params,
  osparams: params,
  /** The values are encrypted. */
  osparams_private: z.exactOptional(sealedParams),
  /** Set if it was re-created from a backup of a removed instance: the uuid that it had first (backup-owner.ts). */
  original_uuid: z.exactOptional(id),
  /** It is only a reservation: no host has its disks or anything else of it, and it is never up. */
  forthcoming: z.exactOptional(z.literal(true)),
  admin_state: adminState,
  admin_state_source: adminStateSource,
  disk_template: name,
  /** The uuids, in order. */
  disks: z.array(id).max(limits.disks_per_instance),
  nics,
});

/** Where the replicas of a disk are, and which are in sync. This record decides, never the data found on a host. */
export const diskMirror = z.strictObject({
  /** The uuids of the nodes with a replica: the owner, and the secondary node if there is one. */
  nodes: z.array(id).min(1).max(2),
  /** Raised whenever the set of replicas in sync changes, which ends whatever was permitted under the last one. */
  epoch: ordinal,
  /** The uuids of the nodes whose replicas have every acknowledged write. The owner is always among them. */
  in_sync: z.array(id).min(1).max(2),
  /**
   * The epoch in which the two nodes became a pair. A record of differences from before it is about another replica.
   */
  since: ordinal,
  /**
   * Both replicas are known to be identical: the guest stopped with no write in flight. It is cleared before the
   * next write.
   */
  even: z.exactOptional(z.literal(true)),
  /**
   * The owner's replica has returned an I/O error and may lack writes that the other has. Cleared when the owner
   * changes.
   */
  own_failed: z.exactOptional(z.literal(true)),
  /** The uuids of nodes that had a replica and may still have it. They remove it themselves, unless it is kept. */
  stale: z.exactOptional(z.array(id).max(limits.stale_copies)),
});

/** Where a disk's data is. */
export const logicalId = z.array(z.union([text, z.number()])).max(16);

/** A disk as `instance-add` carries it. */
export const newDisk = z.strictObject({
  uuid: id,
  name: z.nullable(name),
  /** The name of its disk template. */
  dev_type: name,
  /** MiB. */
  size: z.int().min(1).max(limits.disk_mib),
  mode: z.enum(['rw', 'ro']),
  logical_id: logicalId,
  iv_name: name,
  /** The uuid of its instance. Like `iv_name`, it is '' while the disk is detached. */
  instance: id,
  /** Only replicated disks have it. */
  mirror: z.exactOptional(diskMirror),
  /** Its own disk parameters (feature level 3). */
  params: z.exactOptional(params),
  /** Only state disks have it (feature level 3). */
  role: z.exactOptional(z.enum(disk_roles)),
});

export const opStatus = z.enum(['queued', 'waiting', 'canceling', 'running', 'canceled', 'success', 'error']);

/** An opcode as it was submitted, in Ganeti's wire form. The opcode checks its own parameters. */
export const opInput = z.looseObject({
  OP_ID: z.string().regex(/^OP_[A-Z0-9_]{1,60}$/, 'expected an opcode like OP_INSTANCE_CREATE'),
});

/** The job must have ended in one of these states; in any final state if the list is empty. */
export const dependency = z.strictObject({ job: z.int(), states: z.array(opStatus).max(7) });

export const lockRequest = z.strictObject({
  /** `cluster`, `group/UUID`, `node/UUID`, `instance/NAME` or `network/UUID`. NAME may not exist yet. */
  name: z.string().min(1).max(300),
  exclusive: z.boolean(),
});

export const reasonTrail = z.array(z.tuple([text, text, z.number()])).max(100);

/** A job filter (Ganeti's gnt-filter) as `filter-set` carries it. */
export const newFilter = z
  .strictObject({
    uuid: id,
    /** The lowest is checked first. Ties go to the lower watermark, then to the lower uuid. */
    priority: z.int().min(0).max(1_000_000),
    /** All must hold. Each names a subject (`jobid`, `opcode` or `reason`) and an expression (job-filter.ts). */
    predicates: z.array(z.tuple([text, z.unknown()])).max(limits.filter_predicates),
    action: z.union([
      z.enum(['ACCEPT', 'PAUSE', 'REJECT', 'CONTINUE']),
      z.tuple([z.literal('RATE_LIMIT'), z.int().min(1).max(limits.pending_jobs)]),
    ]),
    reason_trail: reasonTrail,
  })
  .check(({ value }) => {
    // It throws its own refusal.
    compileJobFilter({ predicates: value.predicates, watermark: 0 });
  });

/** Plain data of any shape, which `plainData` has already checked. If it is absent, null is stored. */
export const anything = z.unknown().default(null);

export const newStep = z.strictObject({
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
  /** The uuid of the node that acts; '' for the leader itself. */
  node: z.union([z.literal(''), id]),
  verb: z.string().max(limits.id_chars),
  /** The hash of verb and arguments. A replay that asks for something else fails. */
  args_hash: z.string().max(limits.id_chars),
  args: anything,
  /** What to call on the same node to roll the step back; null if there is nothing to do. */
  undo: z.nullable(z.strictObject({ verb: z.string().min(1).max(limits.id_chars), args: anything })),
});
