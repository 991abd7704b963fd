/**
 * Builds the first Raft command of a cluster from the parameters of `cluster init`. The functions are pure:
 * the caller provides the IDs and the time.
 */

import { isIP } from 'node:net';
import * as z from 'zod';
import { cluster_parameters, initialParameters } from '../../../config/cluster/cluster-parameters.ts';
import type { Command } from '../../../config/commands.ts';
import { default_ha, scaled_ha } from '../../../config/defaults.ts';
import { template_names } from '../../../config/disk-templates.ts';
import { storedHa } from '../../../config/ha/ha-parameters.ts';
import { firstHvParams } from '../../../config/hypervisors/first-parameters.ts';
import { hypervisor_names } from '../../../config/hypervisors/index.ts';
import { known_levels } from '../../../config/levels.ts';
import type { HaParams, IPolicy } from '../../../config/model.ts';
import type { Machine } from '../../../config/nodes/tables.ts';
import { normalizeName } from '../../../config/validate.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import type { Input } from '../../base/api/method.ts';
import { checkFirstHa, foundedWith } from './first-settings.ts';

const scalar = z.union([z.string(), z.number(), z.boolean(), z.null()]);
export const init_schema = z.object({
  cluster_name: z.string().min(1).max(255).transform(normalizeName),
  node_name: z.string().min(1).max(255).transform(normalizeName),
  /** The default is the address that the agent listens on, or else the host's only suitable address. */
  primary_ip: z.exactOptional(z.string()),
  secondary_ip: z.exactOptional(z.string()),
  /** Further parameters, as OP_CLUSTER_SET_PARAMS takes them. */
  settings: z.exactOptional(z.record(z.string(), z.unknown())),
  master_ip: z.string(),
  master_netdev: z.string(),
  master_netmask: z.number(),
  enabled_hypervisors: z.array(z.string()),
  enabled_disk_templates: z.array(z.string()),
  file_storage_dir: z.string(),
  shared_file_storage_dir: z.string(),
  nicparams: z.record(z.string(), z.string()),
  hvparams: z.record(z.string(), z.record(z.string(), scalar)),
  ha: z.record(z.string(), z.union([z.string(), z.number()])),
  candidate_pool_size: z.number().int().min(1).max(cluster_parameters.candidate_pool_size.type.max),
  /**
   * The state machine validates the policy when the command is applied to a temporary state (bootstrap.ts).
   */
  ipolicy: z.exactOptional(z.custom<Partial<IPolicy>>((value) => typeof value === 'object')),
});
type ClusterInitParams = Input<typeof init_schema>;

export interface InitFacts {
  readonly time: number;
  readonly cluster_uuid: string;
  readonly group_uuid: string;
  readonly node_uuid: string;
  readonly peer_id: string;
  readonly addresses: readonly string[];
  readonly boot: number;
  readonly machine?: Machine;
}

/** The parameters after the primary IP has been chosen. */
export type InitParams = ClusterInitParams & { readonly primary_ip: string };

function refuse(message: string): never {
  throw new ApiFailure('invalid', message, 'skein cluster init --help');
}

function known(what: string, values: readonly string[], allowed: readonly string[]): void {
  if (values.length === 0) refuse(`${what} is empty; expected one or more of: ${allowed.join(', ')}`);
  for (const value of values)
    if (!allowed.includes(value)) refuse(`${what}: "${value}" is not one of: ${allowed.join(', ')}`);
}

function absolute(what: string, path: string): void {
  if (!path.startsWith('/') || path.split('/').includes('..'))
    refuse(`${what} "${path}": expected an absolute path`);
}

/**
 * Builds the HA parameters. `lease: scaled` selects the short timings for tests, and individual values can be
 * overridden by name.
 */
export function haParams(wanted: Readonly<Record<string, string | number>>): HaParams {
  const { lease, ...values } = wanted;
  if (lease !== undefined && lease !== 'scaled' && lease !== 'default')
    refuse(`ha lease "${lease}": expected default or scaled`);
  checkFirstHa(values);
  return storedHa({ ...(lease === 'scaled' ? scaled_ha : default_ha), ...values });
}

/** @throws ApiFailure `invalid` naming the parameter, its value and what was expected. */
export function initCommand(
  params: InitParams,
  facts: InitFacts,
): Extract<Command, { type: 'cluster-init' }> {
  if (isIP(params.primary_ip) === 0) refuse(`primary_ip "${params.primary_ip}": expected an IP address`);
  const { secondary_ip = params.primary_ip } = params;
  if (isIP(secondary_ip) === 0) refuse(`secondary_ip "${secondary_ip}": expected an IP address`);
  if (params.master_ip !== '') {
    const family = isIP(params.master_ip);
    if (family === 0) refuse(`master_ip "${params.master_ip}": expected an IP address`);
    const most = family === 4 ? 32 : 128;
    if (
      !Number.isInteger(params.master_netmask) ||
      params.master_netmask < 1 ||
      params.master_netmask > most
    ) {
      refuse(`master_netmask ${params.master_netmask}: expected a prefix length from 1 to ${most}`);
    }
    if (!/^[A-Za-z0-9_.:-]{1,15}$/.test(params.master_netdev)) {
      refuse(`master_netdev "${params.master_netdev}": expected the name of a network device`);
    }
  }
  known('enabled_hypervisors', params.enabled_hypervisors, hypervisor_names);
  known('enabled_disk_templates', params.enabled_disk_templates, template_names);
  absolute('file_storage_dir', params.file_storage_dir);
  absolute('shared_file_storage_dir', params.shared_file_storage_dir);
  const settings = { ...params.settings, hvparams: params.hvparams, nicparams: params.nicparams };
  const item = { serial_no: 1, ctime: facts.time, mtime: facts.time, tags: [] };
  return {
    type: 'cluster-init',
    time: facts.time,
    cluster: foundedWith(settings, {
      ...item,
      ...initialParameters(),
      hvparams: firstHvParams(params.enabled_hypervisors),
      uuid: facts.cluster_uuid,
      cluster_name: params.cluster_name,
      master_ip: params.master_ip,
      master_netdev: params.master_netdev,
      master_netmask: params.master_netmask,
      primary_ip_family: isIP(params.primary_ip) === 6 ? 10 : 2,
      enabled_hypervisors: params.enabled_hypervisors,
      enabled_disk_templates: params.enabled_disk_templates,
      ...(params.ipolicy === undefined ? {} : { ipolicy: params.ipolicy }),
      candidate_pool_size: params.candidate_pool_size,
      file_storage_dir: params.file_storage_dir,
      shared_file_storage_dir: params.shared_file_storage_dir,
      ha: haParams(params.ha),
      generation: 1,
      feature_level: known_levels.newest,
    }),
    group: {
      ...item,
      uuid: facts.group_uuid,
      name: 'default',
      alloc_policy: 'preferred',
      ndparams: {},
      diskparams: {},
    },
    node: {
      ...item,
      uuid: facts.node_uuid,
      name: params.node_name,
      member: 1,
      peer_id: facts.peer_id,
      addresses: facts.addresses,
      primary_ip: params.primary_ip,
      secondary_ip,
      group: facts.group_uuid,
      offline: false,
      drained: false,
      master_candidate: true,
      master_capable: true,
      vm_capable: true,
      ndparams: {},
      boot: facts.boot,
      ...(facts.machine && { machine: facts.machine }),
      health: 'member',
      health_since: facts.time,
      health_reason: 'created the cluster',
    },
  };
}
