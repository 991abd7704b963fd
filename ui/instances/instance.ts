/** The query fields of instances that the pages use. */
import { isLocal } from '../../src/config/disk-templates.ts';

export interface InstanceRow {
  readonly name: string;
  readonly uuid: string;
  readonly project: string | null;
  readonly status: string;
  readonly site_role?: string | null;
  readonly pnode: string | null;
  readonly 'pnode.group': string | null;
  readonly os: string | null;
  readonly tags: readonly string[];
  readonly address: string | null;
  readonly addresses: readonly string[] | null;
  readonly 'be/vcpus': number;
  readonly 'be/maxmem': number;
  readonly 'disk.sizes': readonly number[];
  readonly disk_template: string;
  readonly can_migrate: boolean;
}

export const row_fields = [
  ...(['name', 'uuid', 'status', 'pnode', 'pnode.group', 'os', 'tags', 'address', 'addresses'] as const),
  ...([
    'be/vcpus',
    'be/maxmem',
    'disk.sizes',
    'disk_template',
    'project',
    'site_role',
    'can_migrate',
  ] as const),
];

/** A row of the main list. Other lists leave these fields out, because they cost the agent more. */
export interface ListedInstance extends InstanceRow {
  /** The kinds of its problems, or null while they are not known. */
  readonly problems: readonly string[] | null;
  readonly known_address: string | null;
  /** Null while it is not known. */
  readonly protected: boolean | null;
  readonly protection_advice: string | null;
  readonly last_backup: number | null;
}

export const listed_fields = [
  ...row_fields,
  ...(['known_address', 'protected', 'protection_advice', 'last_backup', 'problems'] as const),
];

type PerDevice = readonly (string | null)[];

export interface Instance extends InstanceRow {
  /** Null while it is not known. */
  readonly protected: boolean | null;
  readonly protection_advice: string | null;
  readonly ctime: number;
  readonly description: string;
  readonly hypervisor: string;
  readonly snodes: readonly string[];
  readonly mirror: string | null;
  readonly site_replication?: string | null;
  readonly guest_addresses: readonly string[] | null;
  readonly boot_addresses: readonly string[] | null;
  /** Whether the guest is running, or null while its node does not report. */
  readonly oper_state: boolean | null;
  readonly oper_ram: number | null;
  readonly oper_vcpus: number | null;
  readonly 'be/minmem': number;
  readonly custom_hvparams: Readonly<Record<string, unknown>>;
  readonly hvparams: Readonly<Record<string, unknown>>;
  readonly custom_nicparams: readonly Readonly<Record<string, string>>[];
  /** The IP addresses of each NIC, joined by `+`. */
  readonly 'nic.addresses': PerDevice;
  /** The private OS parameters. The API hides their values, so only the names are meaningful. */
  readonly osparams_private: Readonly<Record<string, unknown>>;
  readonly osparams: Readonly<Record<string, string>>;
  readonly 'disk.uuids': readonly string[];
  readonly 'disk.names': PerDevice;
  /** Null if the node has an earlier release. */
  readonly 'disk.pools': PerDevice | null;
  readonly 'disk.modes': PerDevice;
  readonly 'nic.uuids': readonly string[];
  readonly 'nic.macs': readonly string[];
  readonly 'nic.ips': PerDevice;
  readonly 'nic.links': PerDevice;
  readonly 'nic.modes': PerDevice;
  readonly 'nic.networks.names': PerDevice;
  /** This field and the next include the settings that a NIC inherits from its network. */
  readonly 'nic.firewalls': readonly (readonly string[])[];
  readonly 'nic.source_checks': readonly boolean[];
  /** Null if the node has an earlier release. Only a device to which the instance is tied has an address. */
  readonly devices: readonly { readonly pool: string; readonly address: string | null }[] | null;
}

export const instance_fields = [
  ...row_fields,
  ...([
    'protected',
    'protection_advice',
    'ctime',
    'description',
    'hypervisor',
    'snodes',
    'mirror',
    'site_replication',
    'guest_addresses',
    'boot_addresses',
    'oper_state',
    'oper_ram',
    'oper_vcpus',
  ] as const),
  ...([
    'be/minmem',
    'custom_hvparams',
    'osparams',
    'disk.uuids',
    'disk.names',
    'disk.modes',
    'disk.pools',
  ] as const),
  ...(['hvparams', 'custom_nicparams', 'nic.addresses', 'osparams_private'] as const),
  ...(['nic.uuids', 'nic.macs', 'nic.ips', 'nic.links', 'nic.modes', 'nic.networks.names'] as const),
  ...(['nic.firewalls', 'nic.source_checks', 'devices'] as const),
];

export const isRunning = ({ status }: InstanceRow): boolean => ['running', 'ERROR_up'].includes(status);

/** Whether an administrator has stopped it. */
export const isStopped = ({ status }: InstanceRow): boolean => status.startsWith('ADMIN_');

/** Whether the instance is a standby or has diverged, and so cannot start at this site. */
export const runsElsewhere = ({ site_role }: InstanceRow): boolean => (site_role ?? 'primary') !== 'primary';

export const canStart = (instance: InstanceRow): boolean =>
  !isRunning(instance) && !runsElsewhere(instance) && instance.status !== 'ADMIN_offline';

/** If its node is down, only a stopped instance whose disks are also elsewhere can be started. */
export const offersStart = (instance: InstanceRow, node_down: boolean): boolean =>
  canStart(instance) && (!node_down || (isStopped(instance) && !isLocal(instance.disk_template)));

export const diskTotalMib = (instance: InstanceRow): number =>
  instance['disk.sizes'].reduce((sum, size) => sum + size, 0);
