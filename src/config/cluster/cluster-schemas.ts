/** The schemas of the cluster object and its parameters, as they appear in commands. */

import * as z from 'zod';
import { checkVolumePattern } from '../disks/reserved-volumes.ts';
import * as is from '../field-schemas.ts';
import { ha_parameters } from '../ha/ha-parameters.ts';
import { image_sources } from '../images/image-schemas.ts';
import { limits } from '../limits.ts';
import { prefixRange } from '../networks/addresses.ts';
import { max_pools, namedPool } from '../storage/pool-schemas.ts';
import { shapeOf } from '../table-schema.ts';
import { checkDirectory, checkMacPrefix, checkVolumeGroupName } from '../validate.ts';
import { type ClusterParameterWith, cluster_parameters } from './cluster-parameters.ts';
import { checkIPolicyParts, type GroupIPolicy, type IPolicy } from './ipolicy.ts';

export const ha_fields = shapeOf(ha_parameters, {});

/**
 * A node may run HA guests only while it holds a lease. The lease must last for several renewal intervals, or
 * a single dropped packet would pause the guests.
 */
export const haParams = z.strictObject(ha_fields).refine((ha) => ha.lease_ms >= 3 * ha.renew_ms, {
  message: 'lease_ms must be at least three times renew_ms',
  params: { parameter: 'lease_ms' },
});

/**
 * Returns a schema that checks each part of an instance policy by itself. Whether the parts fit together with
 * the inherited ones is checked when the command is applied.
 */
function ipolicyParts<T>(of: 'cluster' | 'group'): z.ZodType<T> {
  return z.custom<T>().check((context) => {
    const wrong = checkIPolicyParts(context.value, of);
    if (wrong !== null) context.issues.push({ code: 'custom', message: wrong, input: context.value });
  });
}

const clusterIPolicy = ipolicyParts<Partial<IPolicy>>('cluster');
export const groupIPolicy = ipolicyParts<GroupIPolicy>('group');
const gain = z.number().min(0).max(1_000);
/**
 * The settings of automatic balancing. The cluster's score measures how unevenly its nodes are loaded, and a
 * gain is a decrease of that score.
 */
export const balancing = z
  .strictObject({
    moves_per_hour: z.int().min(1).max(60),
    /**
     * Balancing starts when all moves together would gain this much, and continues while a move gains
     * `min_gain`.
     */
    start_gain: gain,
    min_gain: gain,
    /** The extra gain that a move needs for each GiB that it copies. */
    gain_per_gib: gain,
    /** The extra gain that a move needs for each second of downtime. */
    gain_per_down_s: gain,
    /** Whether instances that cannot be migrated may be stopped and started on another node. */
    allow_restart: z.boolean(),
    /** Whether guests are moved off nodes on which they use more than `busy_percent` of the CPUs. */
    measured_load: z.exactOptional(z.boolean()),
    busy_percent: z.exactOptional(z.int().min(10).max(95)),
  })
  .refine((given) => !(given.measured_load && given.allow_restart), {
    message: 'measured_load uses only live migrations, so allow_restart must be off',
  })
  .refine((given) => given.start_gain >= given.min_gain, {
    message: 'start_gain must not be less than min_gain',
  });
const osNames = z.array(is.name).max(limits.os_names);
const sealed = z.string().max(limits.sealed_chars);

function checkIPv4Prefix(text: string): string | null {
  if (!text.includes(':') && prefixRange(text.includes('/') ? text : `${text}/32`) !== null) return null;
  return `invalid prefix ${JSON.stringify(text.slice(0, 100))}: expected an IPv4 address, or a prefix such as 192.0.2.0/24`;
}

const structured_parameters = {
  enabled_hypervisors: z.array(is.name).min(1).max(16),
  enabled_disk_templates: z.array(is.name).min(1).max(16),
  hvparams: is.paramsByName,
  os_hvp: z.record(is.shortKey, is.paramsByName),
  beparams: is.params,
  nicparams: is.params,
  ndparams: is.params,
  diskparams: is.paramsByName,
  osparams: is.paramsByName,
  hidden_os: osNames,
  blacklisted_os: osNames,
  uid_pool: z.array(z.tuple([z.int().min(1), z.int().min(1)])).max(limits.uid_ranges),
  reserved_lvs: z.array(is.checked(checkVolumePattern)).max(100),
  nat_blocked: z.array(is.checked(checkIPv4Prefix)).max(256),
  image_sources,
  enabled_data_collectors: z.record(is.name, z.boolean()),
  data_collector_interval: z.record(is.name, z.int().min(1)),
  ha: haParams,
  balancing: z.nullable(balancing),
  ipolicy: clusterIPolicy,
} satisfies Record<ClusterParameterWith<{ type: { kind: 'structured' } }>, z.ZodType>;

/** The fields that `cluster-set` can change. */
export const cluster_fields = {
  cluster_name: is.hostName,
  ...shapeOf(cluster_parameters, {
    ...structured_parameters,
    master_ip: z.union([z.literal(''), is.ip]),
    mac_prefix: is.checked(checkMacPrefix),
    file_storage_dir: is.checked(checkDirectory),
    shared_file_storage_dir: is.checked(checkDirectory),
    volume_group_name: is.checked(checkVolumeGroupName),
    admission_loss: z
      .string()
      .max(cluster_parameters.admission_loss.type.max_chars)
      .regex(/^([1-3]|[^:@\s\d][^:@\s]*)$/, 'expected 1 to 3, or a failure domain level such as rack'),
  }),
  ...is.static_state,
  /** 2 (IPv4) or 10 (IPv6). */
  primary_ip_family: z.literal([2, 10]),
  /** True while the master IP is deactivated. */
  master_ip_down: z.exactOptional(z.boolean()),
  /**
   * The CA certificate (PEM) of the remote API; its key is never stored here. Absent or '' until one is
   * created.
   */
  rapi_authority: z.exactOptional(is.text),
  /** An operator's own certificate and key for the remote API, encrypted. A change to '' removes it. */
  rapi_pem: z.exactOptional(sealed),
  /** The public key with which secrets are encrypted for the nodes. Once set, it never changes. */
  secrets_key: z.exactOptional(is.text),
  /** The secret shared by clusters that move instances between them, encrypted. */
  cluster_domain_secret: z.exactOptional(sealed),
  /** Like `osparams`, with encrypted values. */
  osparams_private_cluster: z.exactOptional(z.record(is.shortKey, is.sealedParams)),
  /** Counts the recoveries from a lost quorum. Only `cluster recover` raises it. */
  generation: is.count,
  /**
   * The version of the replicated state. A node's agent must support this level to take part in the cluster.
   */
  feature_level: is.count,
};

export const cluster = z.strictObject({
  ...is.item,
  tags: is.tags,
  ...cluster_fields,
  /** The named storage pools. It is absent if there are none. */
  storage_pools: z.exactOptional(z.array(namedPool).max(max_pools)),
});
