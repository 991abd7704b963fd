/** Fields of the cluster as a whole: one row. */

import { pausedUntil } from '../../config/ha/watcher-pause.ts';
import { fillIPolicy } from '../../config/ipolicy.ts';
import { meta_key } from '../../config/keys.ts';
import type { Cluster, Node } from '../../config/model.ts';
import { version } from '../host/version.ts';
import { clusterInfo } from '../rapi/cluster-info.ts';
import type { QueryContext } from './context.ts';
import { type Field, field, itemFields } from './field.ts';
import type { FieldKind } from './types.ts';

/** What is answered as it is stored. */
const stored: readonly (readonly [name: keyof Cluster, title: string, kind: FieldKind, doc: string])[] = [
  ['cluster_name', 'Name', 'text', 'Cluster name'],
  ['master_ip', 'MasterIP', 'text', 'Address that the leader holds'],
  ['master_netdev', 'MasterNetdev', 'text', 'Where the master IP is put'],
  ['master_netmask', 'MasterNetmask', 'number', 'Prefix length of the master IP'],
  [
    'use_external_mip_script',
    'ExternalMipScript',
    'bool',
    'Whether a script of the operator sets the master IP',
  ],
  ['primary_ip_family', 'PrimaryIPFamily', 'number', '2 for IPv4, 10 for IPv6'],
  ['mac_prefix', 'MacPrefix', 'text', 'Of the MAC addresses of new network interfaces'],
  ['enabled_hypervisors', 'Hypervisors', 'other', 'Enabled hypervisors; the first is the default'],
  ['enabled_disk_templates', 'DiskTemplates', 'other', 'Enabled disk templates'],
  ['hvparams', 'HypervisorParameters', 'other', 'Hypervisor parameters that were set'],
  ['os_hvp', 'OsHypervisorParams', 'other', 'Hypervisor parameters of operating systems'],
  ['beparams', 'BackendParameters', 'other', 'Backend parameters that were set'],
  ['nicparams', 'NicParameters', 'other', 'Network interface parameters that were set'],
  ['ndparams', 'NodeParameters', 'other', 'Node parameters that were set'],
  ['diskparams', 'DiskParameters', 'other', 'Disk parameters that were set'],
  ['osparams', 'OsParameters', 'other', 'Operating system parameters'],
  ['hidden_os', 'HiddenOs', 'other', 'OS definitions that listings leave out'],
  ['blacklisted_os', 'BlacklistedOs', 'other', 'OS definitions that no instance is installed with any more'],
  ['candidate_pool_size', 'CandidatePoolSize', 'number', 'How many nodes may vote'],
  ['max_running_jobs', 'MaxRunningJobs', 'number', 'Jobs at a time'],
  ['file_storage_dir', 'FileStorageDir', 'text', 'For file disks'],
  ['shared_file_storage_dir', 'SharedFileStorageDir', 'text', 'For sharedfile disks'],
  ['enabled_user_shutdown', 'UserShutdown', 'bool', 'Whether instances may shut themselves down'],
  ['zeroing_image', 'ZeroingImage', 'text', 'What instances boot to zero their free space'],
  ['install_image', 'InstallImage', 'text', 'What new instances boot to run create_untrusted'],
  ['uid_pool', 'UidPool', 'other', 'Users of guests with security_model=pool'],
  [
    'instance_communication_network',
    'CommunicationNetwork',
    'other',
    'Network in which guests reach their hosts',
  ],
  ['ha', 'HA', 'other', 'Leases and repair'],
  ['admission', 'Admission', 'text', 'What happens to a job after which a loss could not be made up for'],
  ['admission_loss', 'AdmissionLoss', 'text', 'Which loss that is about'],
  ['balancing', 'Balancing', 'other', 'How it balances itself'],
  ['generation', 'Generation', 'number', 'Raised by cluster recover'],
  ['feature_level', 'FeatureLevel', 'number', 'What code must know to take part'],
];

/** What is answered as `/2/info` has it. */
const of_info = [
  ['software_version', 'SoftwareVersion', 'text', 'Of the Ganeti whose interfaces these are'],
  ['protocol_version', 'ProtocolVersion', 'number', 'Of that Ganeti’s protocol'],
  ['config_version', 'ConfigVersion', 'number', 'Of that Ganeti’s configuration'],
  ['os_api_version', 'OsApiVersion', 'number', 'Highest that OS definitions may use'],
  ['export_version', 'ExportVersion', 'number', 'Of that Ganeti’s exports'],
  ['vcs_version', 'VCSVersion', 'text', 'Skein’s own version'],
  ['architecture', 'ArchInfo', 'other', 'Word size and machine'],
  ['volume_group_name', 'VgName', 'text', 'None: there is no LVM'],
] as const;

const leader = ({ state, leader: member }: QueryContext): Node | undefined =>
  state.list('nodes').find((node) => node.member === member);

export const cluster_fields: readonly Field<QueryContext>[] = [
  field('name', 'Name', 'text', 'Cluster name', ({ cluster }) => cluster.cluster_name),
  ...itemFields<QueryContext>('Cluster', ({ cluster }) => cluster),
  ...stored.map(([name, title, kind, doc]) =>
    field<QueryContext>(name, title, kind, doc, ({ cluster }) => cluster[name] ?? null),
  ),
  field('ipolicy', 'InstancePolicy', 'other', 'Instance policy limitations (merged)', ({ cluster }) =>
    fillIPolicy(cluster, null),
  ),
  field('master', 'Master', 'text', 'Name of the node that leads', (context) => leader(context)?.name),
  field('master_node', 'Master', 'text', 'Name of the node that leads', (context) => leader(context)?.name),
  ...of_info.map(([name, title, kind, doc]) =>
    field<QueryContext>(name, title, kind, doc, ({ cluster }) => clusterInfo(cluster, null, version)[name], {
      part: true,
    }),
  ),
  field(
    'drain_flag',
    'QueueDrained',
    'bool',
    'Whether new jobs are refused',
    ({ state }) => state.get('meta', meta_key)?.queue_drained === true,
  ),
  field(
    'watcher_pause',
    'WatcherPause',
    'timestamp',
    'Until when no guest is started by itself',
    ({ cluster, wall_s }) => pausedUntil(cluster.tags, wall_s),
    { part: true },
  ),
  field('nodes', 'Nodes', 'number', 'Number of nodes', ({ state }) => state.count('nodes')),
  field('instances', 'Instances', 'number', 'Number of instances', ({ state }) => state.count('instances')),
];
