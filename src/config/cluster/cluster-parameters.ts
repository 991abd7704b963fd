/**
 * The parameters of a cluster, each described once. From this table come the type and schema of the stored
 * cluster, the values of a new cluster, the feature-level checks, the parameters of OP_CLUSTER_SET_PARAMS,
 * the options of `cluster init` and `cluster modify`, `cluster list-parameters`, the query fields, `/2/info`,
 * and the import from and export to Ganeti.
 *
 * A new parameter is one row with `optional` and a new `level`. Read its value with {@link clusterParameter}.
 */
import { default_enabled_templates } from '../disk-templates.ts';
import { boolean, choice, integer, number, structured, text, type ValueType } from '../value-types.ts';

export interface ClusterParameter {
  readonly type: ValueType;
  readonly default: unknown;
  /**
   * If true, the parameter is not stored until it is set. A new parameter must be optional, because existing
   * clusters lack it.
   */
  readonly optional?: true;
  /**
   * The feature level that introduced the parameter. Such a parameter is stored only while it differs from
   * its default, so that the level can be lowered.
   */
  readonly level?: number;
  /** Heading of its column in query results. */
  readonly title: string;
  readonly help: string;
  /** The option of `cluster modify` that sets the parameter. */
  readonly flag?: string;
  /** With `also`, `cluster init` accepts the option too. With `only`, no other command accepts it. */
  readonly init?: 'also' | 'only';
  /** The command that changes it, if that is not `skein cluster modify` with `flag`. */
  readonly changed_with?: string;
  /**
   * Set if Ganeti has the parameter in the same form. `/2/info` and the export to Ganeti then include it.
   * With `import`, it is also copied when a Ganeti cluster is imported.
   */
  readonly ganeti?: 'export' | 'import';
}

export const cluster_parameters = {
  master_ip: {
    type: text(),
    default: '',
    title: 'MasterIP',
    help: 'Floating IP address of the cluster, held by the leader',
    flag: '--master-ip <address>',
    init: 'only',
    changed_with: 'skein cluster rename --master-ip',
  },
  master_netdev: {
    type: text(64),
    default: 'br0',
    title: 'MasterNetdev',
    help: 'Network interface for the master IP',
    flag: '--master-netdev <device>',
    init: 'also',
    ganeti: 'export',
  },
  master_netmask: {
    type: integer(0, 128),
    default: 32,
    title: 'MasterNetmask',
    help: 'Prefix length of the master IP',
    flag: '--master-netmask <bits>',
    init: 'also',
    ganeti: 'export',
  },
  use_external_mip_script: {
    type: boolean,
    default: false,
    title: 'ExternalMipScript',
    help: 'Use your own script to add and remove the master IP',
    flag: '--use-external-mip-script <yes|no>',
    ganeti: 'export',
  },
  mac_prefix: {
    type: text(),
    default: 'aa:00:00',
    title: 'MacPrefix',
    help: 'First three bytes of generated MAC addresses',
    flag: '-m, --mac-prefix <prefix>',
    ganeti: 'import',
  },
  enabled_hypervisors: {
    type: structured,
    default: ['kvm'],
    title: 'Hypervisors',
    help: 'Hypervisors that instances may use; the first is the default',
    flag: '--enabled-hypervisors <list>',
    init: 'also',
    ganeti: 'export',
  },
  enabled_disk_templates: {
    type: structured,
    default: default_enabled_templates,
    title: 'DiskTemplates',
    help: 'Disk templates that instances may use; the first is the default',
    flag: '--enabled-disk-templates <list>',
    init: 'also',
  },
  hvparams: {
    type: structured,
    default: {},
    title: 'HypervisorParameters',
    help: 'Default hypervisor parameters of instances, such as kvm:cpu_type=host',
    flag: '-H, --hypervisor-parameters <hv:params>',
    init: 'also',
  },
  os_hvp: {
    type: structured,
    default: {},
    title: 'OsHypervisorParams',
    help: 'Default hypervisor parameters for each OS definition',
    changed_with: 'skein os modify -H',
    ganeti: 'export',
  },
  beparams: {
    type: structured,
    default: {},
    title: 'BackendParameters',
    help: 'Default backend parameters of instances, such as memory=512m,vcpus=2',
    flag: '-B, --backend-parameters <params>',
  },
  nicparams: {
    type: structured,
    default: {},
    title: 'NicParameters',
    help: 'Default NIC parameters of instances, such as mode=bridged,link=br0',
    flag: '--nic-parameters <params>',
    init: 'also',
  },
  ndparams: {
    type: structured,
    default: {},
    title: 'NodeParameters',
    help: 'Default node parameters, such as oob_program=PATH or ovs=yes,ovs_link=eth1',
    flag: '--node-parameters <params>',
    init: 'also',
  },
  diskparams: {
    type: structured,
    default: {},
    title: 'DiskParameters',
    help: 'Parameters of disk templates, such as mirror:resync-rate=61440 (KiB/s)',
    flag: '-D, --disk-parameters <template:params>',
  },
  osparams: {
    type: structured,
    default: {},
    title: 'OsParameters',
    help: 'Default OS parameters for each OS definition',
    changed_with: 'skein os modify -O',
    ganeti: 'export',
  },
  hidden_os: {
    type: structured,
    default: [],
    optional: true,
    title: 'HiddenOs',
    help: 'OS definitions that are not listed',
    changed_with: 'skein os modify --hidden',
    ganeti: 'export',
  },
  blacklisted_os: {
    type: structured,
    default: [],
    optional: true,
    title: 'BlacklistedOs',
    help: 'OS definitions that cannot be used for new installations',
    changed_with: 'skein os modify --blacklisted',
    ganeti: 'export',
  },
  candidate_pool_size: {
    type: integer(1, 1_000),
    default: 5,
    title: 'CandidatePoolSize',
    help: 'Maximum number of voting nodes; at most 7 vote',
    flag: '-C, --candidate-pool-size <n>',
    init: 'also',
    ganeti: 'import',
  },
  max_running_jobs: {
    type: integer(1, 1_000),
    default: 20,
    title: 'MaxRunningJobs',
    help: 'Maximum number of running jobs, not counting repairs and waiting jobs',
    flag: '--max-running-jobs <n>',
    ganeti: 'import',
  },
  file_storage_dir: {
    type: text(),
    default: '/srv/skein/file-storage',
    title: 'FileStorageDir',
    help: 'Directory on each node for file and mirror disks',
    flag: '--file-storage-dir <dir>',
    init: 'also',
    ganeti: 'export',
  },
  shared_file_storage_dir: {
    type: text(),
    default: '/srv/skein/shared-file-storage',
    title: 'SharedFileStorageDir',
    help: 'Directory on shared storage for sharedfile disks',
    flag: '--shared-file-storage-dir <dir>',
    init: 'also',
    ganeti: 'export',
  },
  volume_group_name: {
    type: text(127),
    default: '',
    optional: true,
    level: 3,
    title: 'VgName',
    help: 'LVM volume group on each node for plain disks',
    flag: '--vg-name <name>',
    init: 'also',
  },
  drbd_enabled: {
    type: boolean,
    default: false,
    optional: true,
    level: 3,
    title: 'DrbdEnabled',
    help: 'Make drbd the disk template for real DRBD, instead of another name for mirror',
    flag: '--drbd-enabled <yes|no>',
    init: 'also',
  },
  drbd_first_port: {
    type: integer(11_000, 15_000),
    default: 11_000,
    optional: true,
    level: 3,
    title: 'DrbdFirstPort',
    help: 'Lowest TCP port for new DRBD disks; the ports below it are left to Ganeti',
    flag: '--drbd-first-port <port>',
  },
  reserved_lvs: {
    type: structured,
    default: [],
    optional: true,
    level: 3,
    title: 'ReservedLvs',
    help: 'Regular expressions for logical volumes (VG/NAME) that cluster verify does not report as orphaned',
    flag: '--reserved-lvs <list>',
    ganeti: 'export',
  },
  enabled_user_shutdown: {
    type: boolean,
    default: false,
    optional: true,
    title: 'UserShutdown',
    help: 'Do not restart instances that were shut down from inside, if they have -H user_shutdown=true',
    flag: '--user-shutdown <yes|no>',
    ganeti: 'import',
  },
  install_image: {
    type: text(),
    default: '',
    optional: true,
    level: 2,
    title: 'InstallImage',
    help: 'Path or URL of the image that a new instance boots to run the create_untrusted script of its OS definition',
    changed_with: 'gnt-cluster modify --install-image',
    ganeti: 'export',
  },
  zeroing_image: {
    type: text(),
    default: '',
    optional: true,
    level: 2,
    title: 'ZeroingImage',
    help: 'Path or URL of the image that an instance boots to zero its free space before an export',
    changed_with: 'gnt-cluster modify --zeroing-image',
    ganeti: 'export',
  },
  image_sources: {
    type: structured,
    default: {},
    optional: true,
    level: 6,
    title: 'ImageSources',
    help: 'Mirrors and further names of cloud images, such as debian:mirror=URL or fedora/43:url=URL,checksums=URL',
    flag: '--image-source <name:params>',
  },
  uid_pool: {
    type: structured,
    default: [],
    optional: true,
    level: 2,
    title: 'UidPool',
    help: 'Ranges of user IDs for instances with -H security_model=pool',
    changed_with: 'gnt-cluster modify --uid-pool',
    ganeti: 'export',
  },
  instance_communication_network: {
    type: text(255),
    default: '',
    optional: true,
    title: 'CommunicationNetwork',
    help: 'Network through which instances reach their host',
    changed_with: 'gnt-cluster modify --instance-communication-network',
    ganeti: 'export',
  },
  nat_blocked: {
    type: structured,
    default: [],
    optional: true,
    level: 4,
    title: 'NatBlocked',
    help: 'Further IPv4 addresses and prefixes that guests of private networks cannot reach through NAT',
    flag: '--nat-blocked <list>',
  },
  ha: {
    type: structured,
    default: {},
    title: 'HA',
    help: 'High availability parameters, such as lease_ms=10s,power_off=yes; see skein cluster list-parameters --ha',
    flag: '--ha <params>',
    init: 'also',
  },
  admission: {
    type: choice('off', 'warn', 'refuse'),
    default: 'warn',
    optional: true,
    title: 'Admission',
    help: 'What to do when a new or larger instance would break N+1 redundancy',
    flag: '--admission <off|warn|refuse>',
  },
  admission_loss: {
    type: text(128),
    default: '1',
    optional: true,
    title: 'AdmissionLoss',
    help: 'Failure that the redundancy check plans for: 1 to 3 nodes of a group at once, or a failure domain level such as rack',
    flag: '--admission-loss <n|level>',
  },
  balancing: {
    type: structured,
    default: null,
    optional: true,
    title: 'Balancing',
    help: 'Automatic balancing: on, off, or settings such as moves-per-hour=6,allow-restart=yes or start-gain=0.1,min-gain=0.01 or measured-load=yes,busy-percent=60',
    flag: '--balancing <on|off|params>',
  },
  require_authentication: {
    type: boolean,
    default: false,
    optional: true,
    level: 4,
    title: 'RequireAuthentication',
    help: 'Refuse clients of the remote API that have no credentials, even if they only read',
    flag: '--require-authentication <yes|no>',
    init: 'also',
  },
  audit_days: {
    type: integer(1, 3660),
    default: 365,
    optional: true,
    level: 4,
    title: 'AuditDays',
    help: 'Days for which the audit trail keeps its records',
    flag: '--audit-days <days>',
  },
  audit_size: {
    type: integer(16, 1024),
    default: 256,
    optional: true,
    level: 4,
    title: 'AuditSize',
    help: 'Most disk space of the audit trail on a node, in MiB',
    flag: '--audit-size <mib>',
  },
  audit_syslog: {
    type: text(64),
    default: '',
    optional: true,
    level: 4,
    title: 'AuditSyslog',
    help: 'Syslog server that receives the audit trail, as udp://IP[:PORT] or tcp://IP[:PORT]; empty for none',
    flag: '--audit-syslog <url>',
  },
  replica_compare_days: {
    type: number(0, 3650),
    default: 30,
    optional: true,
    level: 5,
    title: 'ReplicaCompareDays',
    help: 'Days between background comparisons of the replicas of a mirrored disk; 0 turns them off',
    flag: '--replica-compare-days <days>',
  },
  replica_compare_rate: {
    type: integer(1, 1024),
    default: 16,
    optional: true,
    level: 5,
    title: 'ReplicaCompareRate',
    help: 'Speed limit of those comparisons on each node, in MiB/s',
    flag: '--replica-compare-rate <mib>',
  },
  copy_rate: {
    type: integer(0, 1_000_000),
    default: 0,
    optional: true,
    level: 7,
    title: 'CopyRate',
    help: 'Speed limit of each clone, snapshot, rollback, export, import and offline move of a disk, in MiB/s; 0 for none',
    flag: '--copy-rate <mib>',
  },
  enabled_data_collectors: {
    type: structured,
    default: {},
    optional: true,
    level: 3,
    title: 'DataCollectors',
    help: 'Switch collectors of the monitoring agent on or off, such as lv=no,diskstats=yes; all are on by default',
    flag: '--enabled-data-collectors <params>',
  },
  data_collector_interval: {
    type: structured,
    default: {},
    optional: true,
    level: 3,
    title: 'CollectorIntervals',
    help: 'Minimum seconds between the samples of a load collector, such as cpu-avg-load=30 (stored in microseconds)',
    flag: '--data-collector-interval <params>',
  },
  ipolicy: {
    type: structured,
    default: {},
    optional: true,
    title: 'InstancePolicy',
    help: 'Instance policy: allowed instance sizes, disk templates and overcommit ratios',
    changed_with: 'skein cluster modify --ipolicy-*',
  },
} as const satisfies Readonly<Record<string, ClusterParameter>>;

type Table = typeof cluster_parameters;
export type ClusterParameterName = keyof Table;

/** The names of the parameters whose rows match a pattern. */
export type ClusterParameterWith<Pattern> = {
  [K in ClusterParameterName]: Table[K] extends Pattern ? K : never;
}[ClusterParameterName];

export const cluster_parameter_list = Object.entries<ClusterParameter>(
  cluster_parameters,
) as readonly (readonly [ClusterParameterName, ClusterParameter])[];

type Stored = { readonly [K in ClusterParameterName]?: unknown };

/** The value in effect: the stored one, or the default of an optional parameter that was never set. */
export function clusterParameter<C extends Stored, K extends ClusterParameterName>(
  cluster: C,
  name: K,
): Exclude<C[K], undefined> {
  const { optional, default: fallback }: ClusterParameter = cluster_parameters[name];
  return (optional ? (cluster[name] ?? fallback) : cluster[name]) as Exclude<C[K], undefined>;
}

function valuesOf(wanted: (row: ClusterParameter) => boolean, cluster: Stored | null): Stored {
  return Object.fromEntries(
    cluster_parameter_list
      .filter(([, row]) => wanted(row))
      .map(([name, row]) => [name, cluster === null ? row.default : clusterParameter(cluster, name)]),
  );
}

/** The defaults of the parameters that every cluster stores. */
export function initialParameters(): {
  readonly [K in Exclude<
    ClusterParameterName,
    ClusterParameterWith<{ optional: true }>
  >]: Table[K]['default'];
} {
  return valuesOf((row) => !row.optional, null) as ReturnType<typeof initialParameters>;
}

/** The values of the parameters that Ganeti has in the same form. */
export function ganetiParameters<C extends Stored>(
  cluster: C,
): { readonly [K in ClusterParameterWith<{ ganeti: string }>]: Exclude<C[K], undefined> } {
  return valuesOf((row) => row.ganeti !== undefined, cluster) as ReturnType<typeof ganetiParameters<C>>;
}
