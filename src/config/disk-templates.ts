/**
 * The table of disk templates and their capabilities. All other code consults this table instead of comparing
 * template names, which `npm run check` enforces. Every node uses the table when it applies commands, so a
 * row must never change after a release, and a new row needs a new feature level. This file imports only
 * types, because the CLI, placement and the drivers load it too.
 */
import type { LogicalId, Params } from './value-types.ts';

/**
 * Where the data of a disk is stored. This determines how failover, migration, host caching and the fencing
 * of writers work.
 */
export type Locality =
  /** The instance has no disks. */
  | 'none'
  /** On the primary node only. */
  | 'local'
  /** On the primary node and on one secondary node. */
  | 'replicated'
  /** On storage that every node reaches. */
  | 'shared';

/** A kind of place from which volumes are allocated. Several templates can use the same one. */
export interface StoragePool {
  /** The name of the cluster parameter that holds the pool's location. */
  readonly setting?: string;
  /**
   * The name of the disk parameter that holds the pool's location, which can differ between node groups. Some
   * shared storage uses this instead of {@link setting}.
   */
  readonly parameter?: string;
  /** Its name in `node list-storage`, as in Ganeti. */
  readonly storage_type: string;
  /** The name of the pool in messages. */
  readonly label: string;
}

export const storage_pools = {
  'file-dir': { setting: 'file_storage_dir', storage_type: 'file', label: 'file storage directory' },
  'shared-dir': {
    setting: 'shared_file_storage_dir',
    storage_type: 'sharedfile',
    label: 'shared storage directory',
  },
  'volume-group': { setting: 'volume_group_name', storage_type: 'lvm-vg', label: 'volume group' },
  'gluster-volume': { parameter: 'volume', storage_type: 'gluster', label: 'Gluster volume' },
  'ceph-pool': { parameter: 'pool', storage_type: 'rados', label: 'Ceph pool' },
} as const satisfies Record<string, StoragePool>;

/** The storage types that Ganeti's `list-storage` accepts, whether or not a pool has them here. */
export const ganeti_storage_types: readonly string[] = ['file', 'sharedfile', 'lvm-pv', 'lvm-vg', 'gluster'];

export type PoolName = keyof typeof storage_pools;

/** The values from which the name of a new volume may be derived. */
export interface NewVolume {
  readonly uuid: string;
  readonly instance_name: string;
  /** The disk's index at its creation. The default is 0. */
  readonly index?: number;
  /** The value of the pool's cluster parameter; '' for a template without a pool. */
  readonly location: string;
  /** The instance's own `file_storage_dir`. */
  readonly sub_directory: string | null;
  /** The parameters that the disk will store. */
  readonly params?: Params;
  /** The existing volume that the disk adopts. */
  readonly adopt?: string;
}

export interface DiskTemplate {
  readonly locality: Locality;
  readonly pool: PoolName | null;
  readonly grow: boolean;
  /** The feature level that a cluster needs to enable it. */
  readonly level: number;
  /** Its disk parameters, with their defaults. */
  readonly params?: Params;
  /**
   * Parameters that only a single disk can have, each with a value of its type. A disk can also override
   * {@link params}.
   */
  readonly own_params?: Params;
  /** A disk may have parameters of any other name too; its driver checks them. */
  readonly any_params?: true;
  /**
   * The parameters that determine where a volume is. A new disk stores their current values, so that a later
   * change of the defaults does not affect it.
   */
  readonly fixed_params?: readonly string[];
  /**
   * The parameters that select storage or credentials, or that are passed to programs on the host. A restore
   * does not trust the values that a backup has for them.
   */
  readonly storage_params?: readonly string[];
  /** Set if disks of this template can adopt existing volumes. With `only`, they must. */
  readonly adoption?: 'also' | 'only';
  /** Its volumes are managed by the scripts of external storage providers. */
  readonly providers?: true;
  /** Whether a node can create a disk depends on the disk's parameters, so the node is asked first. */
  readonly check_new?: true;
  /** Set if the storage keeps accepting the writes of a failed host until that host's clients are evicted. */
  readonly evicts_clients?: true;
  /** Returns an error message if one of these parameters has an invalid value, and otherwise undefined. */
  paramsProblem?(params: Params): string | undefined;
  /**
   * The hypervisor writes both replicas. It writes the secondary one through the disk gate, which is Skein's
   * replication process on each host.
   */
  readonly disk_gate?: true;
  /**
   * DRBD writes both replicas. The template exists only where the cluster parameter `drbd_enabled` is set.
   */
  readonly uses_drbd?: true;
  /**
   * The name of the template whose kind of volumes is used if a disk has the parameter `storage=lvm`. See
   * {@link volumeTemplate}.
   */
  readonly on_lvm?: string;
  /**
   * If this is set, a detached disk is kept as a copy that has the named template. Otherwise the disk is kept
   * as it is.
   */
  readonly detaches_as?: string;
  /** The name that Ganeti's clients use for it, if Ganeti does not have it. */
  readonly ganeti_name?: string;
  /** For volumes that are block devices: the path of one, as it is shown to users. */
  devicePath?(logical_id: LogicalId, node?: string): string;
  /**
   * Returns the `logical_id` of a new volume. It is computed without side effects before the volume exists,
   * so that a rollback can identify the volume.
   */
  logicalId(volume: NewVolume): LogicalId;
}

function imageFileId({ location, sub_directory, instance_name, uuid }: NewVolume): LogicalId {
  return ['loop', `${sub_directory ? `${location}/${sub_directory}` : location}/${instance_name}/${uuid}`];
}

function accessProblem({ access = 'default' }: Params): string | undefined {
  if (['userspace', 'kernelspace', 'default'].includes(String(access))) return undefined;
  return `disk parameter access is ${JSON.stringify(access)}: expected userspace or kernelspace`;
}

function rbdParamsProblem({ access, ...rest }: Params): string | undefined {
  const problem = access === undefined ? undefined : accessProblem({ access });
  if (problem !== undefined) return `rbd ${problem}`;
  const wrong = ['pool', 'namespace', 'user-id'].find(
    (key) => key in rest && !/^\w[\w.-]*$/.test(String(rest[key])) && (key === 'pool' || rest[key] !== ''),
  );
  if (wrong === undefined) return undefined;
  return `rbd disk parameter ${wrong} is ${JSON.stringify(rest[wrong])}: expected a name of letters, digits, dots, hyphens and underscores`;
}

const rows = {
  diskless: { locality: 'none', pool: null, grow: false, level: 1, logicalId: () => [] },
  file: { locality: 'local', pool: 'file-dir', grow: true, level: 1, logicalId: imageFileId },
  sharedfile: { locality: 'shared', pool: 'shared-dir', grow: true, level: 1, logicalId: imageFileId },
  mirror: {
    locality: 'replicated',
    pool: 'file-dir',
    grow: true,
    level: 1,
    // The resync rate is in KiB/s; 0 means no limit.
    params: { 'resync-rate': 61_440, 'fast-path': true },
    disk_gate: true,
    on_lvm: 'plain',
    detaches_as: 'file',
    ganeti_name: 'drbd',
    logicalId: imageFileId,
  },
  plain: {
    locality: 'local',
    pool: 'volume-group',
    grow: true,
    level: 3,
    adoption: 'also',
    params: { stripes: 1, 'thin-pool': '' },
    own_params: { vg: '', spindles: 1 },
    storage_params: ['vg', 'thin-pool'],
    devicePath: ([group, name]: LogicalId) => `/dev/${group}/${name}`,
    logicalId: ({ location, uuid, index = 0, params }: NewVolume): LogicalId => [
      String(params?.['vg'] || location),
      `${uuid}.disk${index}`,
    ],
  },
  drbd: {
    locality: 'replicated',
    pool: 'volume-group',
    grow: true,
    level: 3,
    // Ganeti's names and defaults, except that an empty metavg means the volume group of the data.
    params: {
      protocol: 'C',
      'resync-rate': 61_440,
      'dynamic-resync': false,
      'c-plan-ahead': 20,
      'c-fill-target': 0,
      'c-delay-target': 1,
      'c-min-rate': 4096,
      'c-max-rate': 61_440,
      'disk-barriers': 'n',
      'meta-barriers': false,
      'disk-custom': '',
      'net-custom': '',
      metavg: '',
      'data-stripes': 1,
      'meta-stripes': 1,
    },
    own_params: { vg: '' },
    // The protocol decides whether an instance may fail over automatically, so it must not change under a
    // guest.
    fixed_params: ['metavg', 'protocol'],
    storage_params: ['vg', 'metavg', 'disk-custom', 'net-custom'],
    uses_drbd: true,
    detaches_as: 'plain',
    // A disk that was imported from Ganeti can have a different minor number on each node.
    devicePath: ([, node_b, , minor_a, minor_b]: LogicalId, node?: string) =>
      `/dev/drbd${node === node_b ? minor_b : minor_a}`,
    // The ID cannot be computed here, because it depends on the other disks of the cluster. See planDrbdDisk.
    logicalId: () => [],
  },
  ext: {
    locality: 'shared',
    pool: null,
    grow: true,
    level: 3,
    // The time limit of each script is in seconds.
    params: { access: 'kernelspace', provider: '', 'script-timeout': 120 },
    any_params: true,
    fixed_params: ['provider'],
    storage_params: ['provider'],
    paramsProblem: accessProblem,
    providers: true,
    check_new: true,
    devicePath: ([provider, name]: LogicalId) => `${provider}:${name}`,
    logicalId: ({ params, uuid, index = 0 }: NewVolume): LogicalId => [
      String(params?.provider ?? ''),
      `${uuid}.ext.disk${index}`,
    ],
  },
  blockdev: {
    locality: 'shared',
    pool: null,
    grow: false,
    level: 3,
    adoption: 'only',
    devicePath: ([, path]: LogicalId) => String(path),
    logicalId: ({ adopt = '' }: NewVolume): LogicalId => ['manual', adopt],
  },
  gluster: {
    locality: 'shared',
    pool: 'gluster-volume',
    grow: true,
    level: 3,
    params: { access: 'kernelspace', host: '127.0.0.1', port: 24_007, volume: 'gv0' },
    fixed_params: ['volume'],
    storage_params: ['host', 'port', 'volume'],
    paramsProblem: accessProblem,
    check_new: true,
    // The name has the disk's UUID. Ganeti uses the instance's UUID, so there a disk that is added later can
    // get the same name as an existing disk.
    logicalId: ({ uuid, index = 0 }: NewVolume): LogicalId => ['loop', `ganeti/${uuid}.${index}`],
  },
  rbd: {
    locality: 'shared',
    pool: 'ceph-pool',
    grow: true,
    level: 3,
    params: { pool: 'rbd', namespace: '', 'user-id': '', access: 'userspace' },
    fixed_params: ['pool', 'namespace'],
    storage_params: ['pool', 'namespace', 'user-id'],
    evicts_clients: true,
    paramsProblem: rbdParamsProblem,
    logicalId: ({ uuid, index = 0 }: NewVolume): LogicalId => ['rbd', `${uuid}.rbd.disk${index}`],
  },
} as const satisfies Record<string, DiskTemplate>;

export type TemplateName = keyof typeof rows;

export const template_names = Object.keys(rows) as readonly TemplateName[];

/** The templates that `skein setup` enables if their storage is there, beginning with the default. */
export const setup_templates: readonly TemplateName[] = [
  'mirror',
  'sharedfile',
  'file',
  'drbd',
  'plain',
  'diskless',
];

/** The templates that are enabled in a new cluster. The first one is the default for new instances. */
export const default_enabled_templates: readonly TemplateName[] = [
  'sharedfile',
  'file',
  'mirror',
  'diskless',
];

/**
 * The template for requests that must name one but have no disks. Do not compare a template with this value;
 * use {@link hasDisks}.
 */
export const template_without_disks = 'diskless' satisfies TemplateName;

/** The names that an instance policy may contain: all of Ganeti's and all of ours. */
export const policy_template_names: readonly string[] = [
  ...new Set([
    'diskless',
    'file',
    'sharedfile',
    'plain',
    'blockdev',
    'drbd',
    'rbd',
    'ext',
    'gluster',
    ...template_names,
  ]),
];

/** The kinds of storage that `disk_state` describes. Ganeti has only `plain`. */
export const disk_state_templates: readonly string[] = [...new Set(['plain', ...templatesWhere(hasDisks)])];

export function isTemplateName(name: unknown): name is TemplateName {
  return typeof name === 'string' && Object.hasOwn(rows, name);
}

/**
 * Returns the description of a template. An unknown name gets the safest description: its disks are local to
 * their node and cannot grow.
 */
export function templateOf(name: string): DiskTemplate {
  if (isTemplateName(name)) return rows[name];
  return { locality: 'local', pool: null, grow: false, level: 1, logicalId: () => [] };
}

export function templatesWhere(test: (name: TemplateName) => boolean): readonly TemplateName[] {
  return template_names.filter(test);
}

export function hasDisks(template: string): boolean {
  return templateOf(template).locality !== 'none';
}

export function isLocal(template: string): boolean {
  return templateOf(template).locality === 'local';
}

export function isReplicated(template: string): boolean {
  return templateOf(template).locality === 'replicated';
}

export function isShared(template: string): boolean {
  return templateOf(template).locality === 'shared';
}

/** Whether an instance can start on any node without moving data. */
export function runsOnAnyNode(template: string): boolean {
  return isShared(template) || !hasDisks(template);
}

/** Whether the disks take space on the nodes of their instance. */
export function usesNodeSpace(template: string): boolean {
  return !runsOnAnyNode(template);
}

/** Whether the template's disks are replicated through the disk gate. See {@link DiskTemplate.disk_gate}. */
export function usesDiskGate(template: string): boolean {
  return templateOf(template).disk_gate === true;
}

/** Whether DRBD replicates the template's disks. */
export function usesDrbd(template: string): boolean {
  return templateOf(template).uses_drbd === true;
}

/** Whether the scripts of external storage providers manage the template's volumes. */
export function usesProviders(template: string): boolean {
  return templateOf(template).providers === true;
}

/**
 * Whether an import from Ganeti can take over the volumes of this template where they are, without copying
 * them.
 */
export function isTakenInPlace(template: string): boolean {
  return ['plain', 'drbd', 'rbd', 'ext', 'blockdev', 'gluster'].includes(template);
}

export function usesBlockDevices(template: string): boolean {
  return templateOf(template).devicePath !== undefined;
}

/**
 * Returns the template whose pool, path and driver apply to a disk's volumes. That is the disk's own
 * template, except for a disk with `storage=lvm`, which is recognized by a `logical_id` without a path.
 */
export function volumeTemplate(template: string, logical_id: LogicalId): string {
  return String(logical_id[1]).startsWith('/') ? template : (templateOf(template).on_lvm ?? template);
}

/**
 * Returns the parameter `storage`, which chooses between files and logical volumes, if the template supports
 * it. Like the I/O limits, this parameter has no stored default.
 */
export function storageParam(template: string): Params {
  return templateOf(template).on_lvm === undefined ? {} : { storage: 'file' };
}

/**
 * Returns the path of a volume on its node, for messages and reports only. To open the volume, use its
 * storage driver.
 */
export function volumePath(template: string, logical_id: LogicalId, node?: string): string {
  return (
    templateOf(volumeTemplate(template, logical_id)).devicePath?.(logical_id, node) ?? String(logical_id[1])
  );
}

/** The template that a disk has after it is detached. If it differs, the disk is copied. */
export function detachedTemplate(template: string): string {
  return templateOf(template).detaches_as ?? template;
}

type PoolSetting = Extract<(typeof storage_pools)[PoolName], { setting: string }>['setting'];

export function poolOf(template: string): (StoragePool & { readonly setting?: PoolSetting }) | null {
  const { pool } = templateOf(template);
  return pool === null ? null : storage_pools[pool];
}

type PoolSettings = { readonly [setting in PoolSetting]?: string } & {
  readonly diskparams?: Readonly<Record<string, Params>>;
};

/** Where the template's pool is in this cluster; '' if it has none, or none is configured. */
export function poolLocation(cluster: PoolSettings, template: string): string {
  const pool = poolOf(template);
  if (pool?.parameter === undefined) return (pool?.setting && cluster[pool.setting]) ?? '';
  return String({ ...templateOf(template).params, ...cluster.diskparams?.[template] }[pool.parameter] ?? '');
}

/**
 * The enabled templates whose pool is named by a disk parameter. Each node reports the space of its own such
 * pool.
 */
export function sharedPoolTemplates(cluster: {
  readonly enabled_disk_templates: readonly string[];
}): readonly string[] {
  return cluster.enabled_disk_templates.filter((template) => poolOf(template)?.parameter !== undefined);
}

export function isPoolEnabled(
  cluster: { readonly enabled_disk_templates: readonly string[] },
  pool: PoolName,
): boolean {
  return cluster.enabled_disk_templates.some((template) => templateOf(template).pool === pool);
}

export interface DrbdSetting {
  readonly drbd_enabled?: boolean;
}

/**
 * Translates a template name for Ganeti's clients, which refuse names that Ganeti does not have. Other values
 * are returned unchanged. In a cluster with real DRBD, no name is translated.
 */
export function toGanetiTemplate<T>(name: T, cluster: DrbdSetting): T | string {
  return isTemplateName(name) && !cluster.drbd_enabled ? (templateOf(name).ganeti_name ?? name) : name;
}

/** The reverse of {@link toGanetiTemplate}. */
export function fromGanetiTemplate<T>(name: T, cluster: DrbdSetting): T | TemplateName {
  return template_names.find((own) => own !== name && toGanetiTemplate(own, cluster) === name) ?? name;
}

/** Lists the templates that pass the test in the form "a, b or c", for messages. */
export function listTemplates(test: (name: TemplateName) => boolean = () => true): string {
  const names = templatesWhere(test);
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} or ${names.at(-1)}`;
}

/** Whether these parameters of a mirrored disk set `fast-path`, which needs feature level 6. */
export const setsFastPath = (params: Params | undefined): boolean =>
  typeof params?.['fast-path'] === 'boolean';
