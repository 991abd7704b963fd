/** Builds the answer of `/2/info`, which describes the cluster in Ganeti's format. Pure. */

import { ganetiParameters } from '../../../../config/cluster/cluster-parameters.ts';
import { ganetiCollectors } from '../../../../config/cluster/data-collectors.ts';
import { fillIPolicy } from '../../../../config/cluster/ipolicy.ts';
import { default_beparams, default_ndparams, default_nicparams } from '../../../../config/defaults.ts';
import { policy_template_names, toGanetiTemplate } from '../../../../config/disk-templates.ts';
import { default_hvparams, hypervisorTraits } from '../../../../config/hypervisors/index.ts';
import type { Cluster } from '../../../../config/model.ts';
import { fillDiskParams, withoutMemoryAlias } from '../../../../config/params.ts';
import { ganeti_version } from '../../../base/api/api-data.ts';
import { policyForClients } from './field-sets.ts';

const ganeti = { version: ganeti_version, config_version: 3_000_000, os_api: 20 } as const;

/** Constant values for the Ganeti settings that Skein does not have. */
const fixed = {
  drbd_usermode_helper: null,
  drbd_helper: null,
  gluster_storage_dir: '',
  maintain_node_health: false,
  default_iallocator: 'hail',
  default_iallocator_params: {},
  prealloc_wipe_disks: false,
  compression_tools: [],
  modify_ssh_setup: false,
  ssh_key_type: 'rsa',
  ssh_key_bits: 2048,
};

/** @param master The name of the leader. */
export function clusterInfo(cluster: Cluster, master: string | null, version: string) {
  // The defaults of Xen are only shown if it is enabled.
  const shown = Object.keys(default_hvparams).filter(
    (name) => !hypervisorTraits(name)?.level || cluster.enabled_hypervisors.includes(name),
  );
  const hypervisors = new Set([...shown, ...Object.keys(cluster.hvparams)]);
  const templates = new Set([...policy_template_names, ...cluster.enabled_disk_templates]);
  const named = <T>(names: Iterable<string>, value: (name: string) => T) =>
    Object.fromEntries([...names].map((name) => [name, value(name)]));
  return {
    ...fixed,
    ...ganetiParameters(cluster),
    enabled_data_collectors: ganetiCollectors(cluster, ({ active }) => active),
    data_collector_interval: ganetiCollectors(cluster, ({ interval }) => interval),
    volume_group_name: cluster.volume_group_name ?? null,
    vg_name: cluster.volume_group_name ?? null,
    software_version: ganeti.version,
    protocol_version: ganeti.config_version,
    config_version: ganeti.config_version,
    os_api_version: ganeti.os_api,
    export_version: 0,
    vcs_version: `skein ${version}`,
    architecture: ['64bits', 'x86_64'],
    name: cluster.cluster_name,
    master,
    default_hypervisor: cluster.enabled_hypervisors[0] ?? null,
    hvparams: named(hypervisors, (name) => ({ ...default_hvparams[name], ...cluster.hvparams[name] })),
    beparams: { default: { ...default_beparams, ...withoutMemoryAlias(cluster.beparams) } },
    ipolicy: policyForClients(fillIPolicy(cluster, null), cluster),
    nicparams: { default: { ...default_nicparams, ...cluster.nicparams } },
    ndparams: { ...default_ndparams, ...cluster.ndparams },
    diskparams: Object.fromEntries(
      [...templates].map((name) => [
        toGanetiTemplate(name, cluster),
        fillDiskParams(cluster, undefined, name),
      ]),
    ),
    max_tracked_jobs: cluster.max_running_jobs,
    ctime: cluster.ctime,
    mtime: cluster.mtime,
    uuid: cluster.uuid,
    tags: cluster.tags,
    primary_ip_version: cluster.primary_ip_family === 2 ? 4 : 6,
    enabled_disk_templates: cluster.enabled_disk_templates.map((name) => toGanetiTemplate(name, cluster)),
  };
}
