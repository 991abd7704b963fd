/**
 * Formats `skein cluster info`: a summary, and then the parameters grouped by subject. The parameters have
 * the same names as in `list-parameters`.
 */
import {
  type ClusterParameterName,
  cluster_parameter_list,
  clusterParameter,
} from '../../../src/config/cluster/cluster-parameters.ts';
import { dumpLines } from '../../output/dump.ts';
import { formatTime, type Row } from '../../output/fields.ts';
import { durationText } from './list-parameters.ts';

const subjects: Readonly<Record<string, readonly ClusterParameterName[]>> = {
  'High availability': ['candidate_pool_size', 'admission', 'admission_loss', 'balancing', 'ha'],
  Storage: [
    'enabled_disk_templates',
    'file_storage_dir',
    'shared_file_storage_dir',
    'volume_group_name',
    'drbd_enabled',
    'drbd_first_port',
    'reserved_lvs',
    'diskparams',
  ],
  Network: [
    'master_netdev',
    'master_netmask',
    'use_external_mip_script',
    'mac_prefix',
    'nicparams',
    'nat_blocked',
    'instance_communication_network',
  ],
  Instances: ['enabled_hypervisors', 'hvparams', 'beparams', 'enabled_user_shutdown', 'uid_pool', 'ipolicy'],
  'Operating systems': [
    'osparams',
    'os_hvp',
    'hidden_os',
    'blacklisted_os',
    'image_sources',
    'install_image',
    'zeroing_image',
  ],
};

function shownValue(row: Row, name: ClusterParameterName): unknown {
  const value = clusterParameter(row, name);
  if (name === 'balancing') return value ? { measured_load: false, ...(value as object) } : 'off';
  if (name !== 'ha') return value === '' ? null : value;
  const entries = Object.entries(value ?? {});
  return Object.fromEntries(
    entries.map(([key, each]) => [key, key.endsWith('_ms') ? durationText(each) : each]),
  );
}

export function clusterInfoLines(row: Row): readonly string[] {
  const placed: readonly string[] = ['master_ip', ...Object.values(subjects).flat()];
  const others = cluster_parameter_list.map(([name]) => name).filter((name) => !placed.includes(name));
  const parameters = Object.entries({ ...subjects, 'Other parameters': others }).map(
    ([heading, names]) =>
      [heading, Object.fromEntries(names.map((name) => [name, shownValue(row, name)]))] as const,
  );
  const summary = {
    Leader: row.master,
    Nodes: row.nodes,
    Instances: row.instances,
    'Master IP': row.master_ip || null,
    'Job queue': row.drain_flag === true ? 'drained (new jobs are refused)' : 'accepting jobs',
    Tags: row.tags,
  };
  const details = {
    UUID: row.uuid,
    'Primary IP version': row.primary_ip_family === 10 ? 6 : 4,
    'Feature level': row.feature_level,
    Generation: row.generation,
    Created: formatTime(row.ctime),
    Modified: formatTime(row.mtime),
    'Serial number': row.serial_no,
  };
  return [[`Cluster ${row.name}`, summary] as const, ...parameters, ['Details', details] as const].flatMap(
    ([heading, fields], at) => [...(at === 0 ? [] : ['']), heading, ...dumpLines(fields, 2)],
  );
}
