/**
 * Restores the cluster parameters that do not depend on the hosts from a configuration backup. A value that
 * was already changed from its default in the new cluster is kept.
 */

import {
  type ClusterParameterName,
  cluster_parameter_list,
  clusterParameter,
} from '../../../../../config/cluster/cluster-parameters.ts';
import { withoutFirstHvParams } from '../../../../../config/hypervisors/first-parameters.ts';
import { cluster_key } from '../../../../../config/keys.ts';
import type { Cluster } from '../../../../../config/model.ts';
import { sameData } from '../../../../../config/store/canonical.ts';
import type { Context, Decision, Item } from './item.ts';

/**
 * Says for each cluster parameter whether it depends on the hosts (`hosts`, not restored) or not (`policy`,
 * restored). Adding a parameter without listing it here causes a type error.
 */
const describes: Readonly<Record<ClusterParameterName, 'hosts' | 'policy'>> = {
  master_ip: 'hosts',
  master_netdev: 'hosts',
  master_netmask: 'hosts',
  use_external_mip_script: 'hosts',
  enabled_hypervisors: 'hosts',
  enabled_disk_templates: 'hosts',
  nicparams: 'hosts',
  ndparams: 'hosts',
  diskparams: 'hosts',
  candidate_pool_size: 'hosts',
  file_storage_dir: 'hosts',
  shared_file_storage_dir: 'hosts',
  volume_group_name: 'hosts',
  drbd_enabled: 'hosts',
  drbd_first_port: 'hosts',
  reserved_lvs: 'hosts',
  install_image: 'hosts',
  zeroing_image: 'hosts',
  uid_pool: 'hosts',
  instance_communication_network: 'hosts',
  ha: 'hosts',
  admission: 'hosts',
  admission_loss: 'hosts',
  mac_prefix: 'policy',
  hvparams: 'policy',
  os_hvp: 'policy',
  beparams: 'policy',
  osparams: 'policy',
  image_sources: 'policy',
  hidden_os: 'policy',
  blacklisted_os: 'policy',
  max_running_jobs: 'policy',
  enabled_user_shutdown: 'policy',
  nat_blocked: 'policy',
  balancing: 'policy',
  require_authentication: 'policy',
  replica_compare_days: 'policy',
  replica_compare_rate: 'policy',
  copy_rate: 'policy',
  audit_days: 'policy',
  audit_size: 'policy',
  audit_syslog: 'policy',
  enabled_data_collectors: 'policy',
  data_collector_interval: 'policy',
  ipolicy: 'policy',
};

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

function merged(present: unknown, saved: unknown, initial: unknown): unknown {
  if (!isRecord(present) || !isRecord(saved))
    return present === undefined || sameData(present, initial) ? saved : present;
  const defaults = isRecord(initial) ? initial : {};
  const entries = Object.entries(saved).map(([key, value]) => [
    key,
    merged(present[key], value, defaults[key]),
  ]);
  return { ...present, ...Object.fromEntries(entries) };
}

function decide(
  name: ClusterParameterName,
  present: unknown,
  saved: unknown,
  initial: unknown,
  time: number,
): Decision {
  const was = `it was ${JSON.stringify(saved)}`;
  if (describes[name] === 'hosts') return { note: `it depends on the hosts; ${was}` };
  const set_here = name === 'hvparams' ? withoutFirstHvParams(present as Cluster['hvparams']) : present;
  const value = merged(set_here, saved, initial);
  const note = sameData(value, saved) ? '' : `this cluster keeps what was set here; ${was}`;
  if (sameData(value, present)) return { note };
  return { commands: [{ type: 'cluster-set', time, changes: { [name]: value } }], note };
}

export function* parameters({ saved, state, time }: Context): Iterable<Item> {
  for (const [name, row] of cluster_parameter_list) {
    const present = clusterParameter(state.get('cluster', cluster_key)!, name);
    const old = clusterParameter(saved.cluster, name);
    if (!sameData(present, old)) yield ['parameter', name, decide(name, present, old, row.default, time)];
  }
}
