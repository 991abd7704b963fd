/** The query fields of instances. */

import { backupStatusOf } from '../../../../config/backups/lost-targets.ts';
import { toGanetiTemplate, volumePath } from '../../../../config/disk-templates.ts';
import { comparisonProblem, lastCompared } from '../../../../config/disks/comparisons.ts';
import { stateDisks } from '../../../../config/disks/state-disks.ts';
import { hypervisorHas } from '../../../../config/hypervisors/index.ts';
import { rolesInUse } from '../../../../config/hypervisors/kvm-firmware.ts';
import { hasGenerationId } from '../../../../config/hypervisors/kvm-generation-id.ts';
import { generationId } from '../../../../config/instances/generation-id.ts';
import { showMachine } from '../../../../config/instances/machine/shown.ts';
import { redactedParams } from '../../../../config/jobs/secrets.ts';
import { addressesOf } from '../../../../config/networks/pool.ts';
import { attachmentOf, preferredAddress } from '../../../../config/networks/way-out.ts';
import { fillOsParams, fillPrivateOsParams, paramsOfDisk } from '../../../../config/params.ts';
import { poolOnNode } from '../../../../config/storage/pools.ts';
import { normalizeName } from '../../../../config/validate.ts';
import { findNamedInstance } from '../../../../ops/engine/full-names.ts';
import { isControlTag } from '../../../../ops/members/setting-rules.ts';
import { canMigrate } from '../../../../ops/planning/can-migrate.ts';
import { secondsLeft } from '../../../../text/resync-progress.ts';
import { replicationStateOf } from '../../../local/sites/status/replication-state.ts';
import { silentSince } from '../condition.ts';
import { alias, type Field, field, itemFields } from '../field.ts';
import { guest_detail_fields, reportedAddress } from '../guest-details.ts';
import { InstanceRow } from '../instance-row.ts';
import { createResource, type Resource } from '../resource.ts';
import { device_fields } from './device-fields.ts';
import { devicesOf, heldDevices } from './device-pool-fields.ts';
import { parameterFields } from './parameter-fields.ts';
import { projectField } from './project-fields.ts';
import { protection_fields } from './protection-fields.ts';

const status_doc = [
  'Instance status; "running" if instance is set to be running and actually is',
  '"ADMIN_down" if instance is stopped and is not running',
  '"ERROR_wrongnode" if instance running, but not on its designated primary node',
  '"ERROR_up" if instance should be stopped, but is actually running',
  '"ERROR_down" if instance should run, but doesn\'t',
  '"ERROR_nodedown" if instance\'s primary node is down',
  '"ERROR_nodeoffline" if instance\'s primary node is marked offline',
  '"ADMIN_offline" if instance is offline and does not use dynamic resources',
].join(', ');

const live = { live: true } as const;
const group = (row: InstanceRow) => {
  const { node } = row;
  return node && row.context.state.get('groups', node.group);
};

const identity: readonly Field<InstanceRow>[] = [
  field('name', 'Instance', 'text', 'Instance name', ({ instance }) => instance.name, {
    compared: 'hostname',
  }),
  ...itemFields<InstanceRow>('Instance', ({ instance }) => instance),
  field(
    'admin_state',
    'InstanceState',
    'text',
    'Desired state of instance',
    ({ instance }) => instance.admin_state,
  ),
  field(
    'admin_state_source',
    'InstanceStateSource',
    'text',
    'Who last changed the desired state of the instance',
    ({ instance }) => instance.admin_state_source,
  ),
  field(
    'admin_up',
    'Autostart',
    'bool',
    'Desired state of instance',
    ({ instance }) => instance.admin_state === 'up',
  ),
  field(
    'disks_active',
    'DisksActive',
    'bool',
    'Desired state of instance disks',
    ({ instance }) => instance.admin_state === 'up',
  ),
  field(
    'forthcoming',
    'Forthcoming',
    'bool',
    'whether the Instance is forthcoming',
    ({ instance }) => instance.forthcoming === true,
  ),
  field('hypervisor', 'Hypervisor', 'text', 'Hypervisor name', ({ instance }) => instance.hypervisor),
  field(
    'network_port',
    'Network_port',
    'other',
    'Instance network port if available (e.g. for VNC console)',
    (row) => (row.runs ? row.ofGuest(({ screen_port }) => screen_port ?? null) : null),
    live,
  ),
  field(
    'accelerator',
    'Accelerator',
    'text',
    'Accelerator in use: kvm, or tcg (emulation)',
    (row) => row.ofGuest(({ accel }) => accel ?? null),
    live,
  ),
  field(
    'exclusive_cpus',
    'ExclusiveCPUs',
    'text',
    'Host CPUs that the guest has to itself',
    (row) => row.ofGuest(({ assignment }) => assignment?.cpus ?? null),
    live,
  ),
  field(
    'numa_nodes',
    'NUMANodes',
    'other',
    "NUMA nodes of the guest's exclusive CPUs",
    (row) => row.ofGuest(({ assignment }) => assignment?.numa_nodes ?? null),
    live,
  ),
  projectField(({ instance }) => instance.project),
  field(
    'reserved_tags',
    'ReservedTags',
    'other',
    'Its tags that the members of a project can neither add nor remove',
    ({ instance, context }) => instance.tags.filter((tag) => isControlTag(context.state, tag)),
    { part: true },
  ),
  field('os', 'OS', 'text', 'Operating system', ({ instance }) => instance.os),
  field(
    'description',
    'Description',
    'text',
    'Free text about the instance',
    ({ instance }) => instance.description ?? '',
  ),
];

const placement: readonly Field<InstanceRow>[] = [
  field('pnode', 'Primary_node', 'text', 'Primary node', ({ node }) => node?.name, { compared: 'hostname' }),
  field('pnode.group', 'PrimaryNodeGroup', 'text', "Primary node's group", (row) => group(row)?.name),
  field(
    'pnode.group.uuid',
    'PrimaryNodeGroupUUID',
    'text',
    "Primary node's group UUID",
    (row) => group(row)?.uuid,
  ),
  field(
    'snodes',
    'Secondary_Nodes',
    'other',
    'Secondary nodes; usually this will just be one node',
    ({ second }) => second.map(({ name }) => name),
  ),
  field(
    'snodes.group',
    'SecondaryNodesGroups',
    'other',
    'Node groups of secondary nodes',
    ({ second, context }) => second.flatMap((node) => context.state.get('groups', node.group)?.name ?? []),
  ),
  field(
    'snodes.group.uuid',
    'SecondaryNodesGroupsUUID',
    'other',
    'Node group UUIDs of secondary nodes',
    ({ second }) => second.map((node) => node.group),
  ),
];

const parameters: readonly Field<InstanceRow>[] = [
  field('beparams', 'BackendParameters', 'other', 'Backend parameters (merged)', ({ beparams }) => beparams),
  field(
    'hvparams',
    'HypervisorParameters',
    'other',
    'Hypervisor parameters (merged)',
    ({ hvparams }) => hvparams,
  ),
  field(
    'osparams',
    'OpSysParameters',
    'other',
    'Operating system parameters (merged)',
    ({ context, instance }) => fillOsParams(context.cluster, instance),
  ),
  field(
    'custom_beparams',
    'CustomBackendParameters',
    'other',
    'Custom backend parameters',
    ({ instance }) => instance.beparams,
  ),
  field(
    'custom_hvparams',
    'CustomHypervisorParameters',
    'other',
    'Custom hypervisor parameters',
    ({ instance }) => instance.hvparams,
  ),
  field(
    'custom_osparams',
    'CustomOpSysParameters',
    'other',
    'Custom operating system parameters',
    ({ instance }) => instance.osparams,
  ),
  field(
    'custom_nicparams',
    'CustomNicParameters',
    'other',
    'Custom network interface parameters',
    ({ instance }) => instance.nics.map(({ nicparams }) => nicparams),
  ),
  ...parameterFields<InstanceRow>('be', ({ beparams }) => beparams),
  ...parameterFields<InstanceRow>('hv', ({ hvparams }) => hvparams),
];

const storage: readonly Field<InstanceRow>[] = [
  field(
    'disk_template',
    'Disk_template',
    'text',
    'Instance disk template',
    ({ context, instance: { disk_template } }) =>
      context.ganeti === true ? toGanetiTemplate(disk_template, context.cluster) : disk_template,
  ),
  field(
    'disk_usage',
    'DiskUsage',
    'unit',
    'Total disk space used by instance on each of its nodes; this is not the disk size visible to the instance, but the usage on the node',
    ({ all_disks }) => all_disks.reduce((sum, { size }) => sum + size, 0),
  ),
];

const state: readonly Field<InstanceRow>[] = [
  field('status', 'Status', 'text', status_doc, (row) => row.status, live),
  field(
    'condition',
    'Condition',
    'text',
    'What the guest is doing: "starting", "running", "paused", "unresponsive" or "stopped"',
    (row) => row.condition,
    live,
  ),
  field('oper_state', 'Running', 'bool', 'Actual state of instance', (row) => row.runs, live),
  field(
    'oper_ram',
    'Memory',
    'unit',
    'Actual memory usage as seen by hypervisor',
    (row) => row.ofGuest(({ memory_mib }) => memory_mib),
    live,
  ),
  field(
    'oper_vcpus',
    'VCPUs',
    'number',
    'Actual number of VCPUs as seen by hypervisor',
    (row) => row.ofGuest(({ vcpus }) => vcpus),
    live,
  ),
  field('console', 'Console', 'other', 'Instance console information', (row) => row.console, live),
];

const assignedAddress = ({ instance, context }: InstanceRow): string | null =>
  preferredAddress(instance.nics.map((nic) => attachmentOf(context.state, nic)));

function lastBackup({ instance, context }: InstanceRow): number | null {
  const times = context.state
    .list('backup_targets')
    .flatMap(({ name }) => backupStatusOf(context.state, instance.uuid, name)?.success?.time ?? []);
  return times.length > 0 ? Math.max(...times) : null;
}

const skeins_own: readonly Field<InstanceRow>[] = [
  field(
    'balloon',
    'Balloon',
    'text',
    'State of automatic ballooning: working, booting, testing, no-driver, not-following, manual or fixed',
    (row) => row.ofGuest(({ balloon }) => balloon?.state ?? null),
    live,
  ),
  field(
    'balloon_target',
    'BalloonTarget',
    'unit',
    'Memory that the guest was last asked to use, if automatic ballooning is on',
    (row) => row.ofGuest(({ balloon }) => balloon?.target_mib ?? null),
    live,
  ),
  field(
    'osparams_private',
    'PrivateOpSysParameters',
    'other',
    'Names of the private operating system parameters (merged)',
    ({ context, instance }) => redactedParams(fillPrivateOsParams(context.cluster, instance)),
  ),
  field('disk.modes', 'Disk_modes', 'other', 'Access mode of each disk: rw or ro', ({ disks }) =>
    disks.map(({ mode }) => mode),
  ),
  field('disk.pools', 'Disk_pools', 'other', 'Storage pool of each disk', ({ context, instance, disks }) =>
    disks.map((disk) => poolOnNode(context.state, disk, instance.primary_node)?.name ?? null),
  ),
  field(
    'disk.params',
    'Disk_params',
    'other',
    'Parameters of each disk (merged)',
    ({ context, instance, disks }) =>
      disks.map((disk) => paramsOfDisk(context.state, disk, instance.primary_node)),
  ),
  field(
    'disk.custom_params',
    'Disk_custom_params',
    'other',
    'Parameters that are set on each disk',
    ({ disks }) => disks.map(({ params }) => params ?? {}),
  ),
  field('nic.addresses', 'NIC_addresses', 'other', 'IP addresses of each network interface', ({ instance }) =>
    instance.nics.map((nic) => addressesOf(nic).join('+') || null),
  ),
  field('addresses', 'Addresses', 'other', 'All IP addresses of the instance', ({ instance }) =>
    instance.nics.flatMap(addressesOf),
  ),
  field('address', 'Address', 'other', 'The IP address that is most likely to be reachable', assignedAddress),
  field(
    'known_address',
    'KnownAddress',
    'other',
    'Like address, but if none is assigned, the first one that the guest reports',
    (row) => assignedAddress(row) ?? reportedAddress(row),
    { live: true, part: true },
  ),
  field(
    'last_backup',
    'LastBackup',
    'timestamp',
    'When a backup of it last succeeded, to any target',
    lastBackup,
    { part: true },
  ),
  field('disk.paths', 'Disk_paths', 'other', 'Path of each disk on the primary node', ({ instance, disks }) =>
    disks.map(({ dev_type, logical_id }) => volumePath(dev_type, logical_id, instance.primary_node)),
  ),
  field(
    'state_disks',
    'StateDisks',
    'other',
    'Disks that hold UEFI variables or the TPM: role, name, uuid, path and in_use of each',
    ({ instance, all_disks }) =>
      stateDisks(all_disks).map(({ role, name, uuid, dev_type, logical_id }) => ({
        role,
        name,
        uuid,
        path: volumePath(dev_type, logical_id, instance.primary_node),
        in_use: rolesInUse(instance.hvparams).includes(role!),
      })),
  ),
  field(
    'can_migrate',
    'CanMigrate',
    'bool',
    'Whether its hypervisor and its settings allow a live migration',
    ({ context, instance }) => canMigrate(context.cluster, instance),
  ),
  field(
    'devices',
    'Devices',
    'other',
    'Passed devices, each with its pool and, if the instance is tied to it, its address',
    ({ context, instance }) => devicesOf(context, instance),
  ),
  field(
    'oper_devices',
    'OperDevices',
    'other',
    'The devices that its running guest has, each with its pool and its address',
    ({ context, instance }) => heldDevices(context, instance),
    live,
  ),
  field(
    'site_role',
    'SiteRole',
    'text',
    'Role at this site, if it is replicated between sites: primary, standby or diverged',
    ({ context, instance }) => context.state.get('site_replicas', instance.uuid)?.role ?? null,
  ),
  field(
    'site_replication',
    'SiteReplication',
    'text',
    'State of its replication between sites: current, pending, overdue, failing, stopped or diverged',
    ({ context, instance }) => replicationStateOf(context.state, instance.uuid, context.wall_s),
  ),
  field(
    'mirror',
    'Mirror',
    'text',
    'The replicas: "in sync", or what keeps them from protecting the instance, such as "behind on NODE" (out of sync), "no second copy", "secondary NODE is down" or "replicas differ"',
    (row) => row.mirror,
    live,
  ),
  field(
    'problems',
    'Problems',
    'other',
    'Kinds of the problems of the instance, the worst first',
    ({ context, instance }) => context.problemsOf?.(instance.name),
    { live: true, part: true },
  ),
  field(
    'resync_seconds_left',
    'ResyncSecondsLeft',
    'number',
    'Estimated seconds until the secondary replica is in sync',
    (row) => secondsLeft(row.resyncs),
    live,
  ),
  field(
    'disk.write_paths',
    'Disk_write_paths',
    'other',
    'For each disk that is being mirrored: "fast" or "ordinary"',
    (row) => row.write_paths.map((path) => (path ? (path.fast ? 'fast' : 'ordinary') : null)),
    live,
  ),
  field(
    'disk.space_freed_by',
    'Disk_space_freed_by',
    'other',
    'For each disk that is being mirrored: "discards" (and zeros), "zeros" or "nothing"',
    (row) => row.write_paths.map((path) => (path ? (path.frees ?? 'nothing') : null)),
    live,
  ),
  field(
    'replicas_compared',
    'ReplicasCompared',
    'timestamp',
    'When the replicas of all disks were last compared',
    ({ context, instance }) => lastCompared(context.state, instance),
  ),
  field(
    'comparison_problem',
    'ComparisonProblem',
    'text',
    'The difference or the error that the last comparison of the replicas found; empty if there was none',
    ({ context, instance }) => comparisonProblem(context.state, instance)?.text ?? '',
  ),
  field(
    'kept_replicas',
    'KeptReplicas',
    'other',
    'Nodes that keep a replaced replica until its successor is in sync',
    (row) => row.kept_replicas,
  ),
  field(
    'unknown_since',
    'UnknownSince',
    'timestamp',
    'Time since which the primary node is unreachable',
    ({ context, node }) => (node && !context.heard(node) ? silentSince(context, node) : null),
    live,
  ),
  field('home', 'Home', 'text', 'Drained node to which the instance will return', ({ context, instance }) =>
    instance.home === undefined ? null : context.state.get('nodes', instance.home)?.name,
  ),
  field(
    'epoch',
    'Epoch',
    'number',
    'Ownership counter, incremented each time the instance is assigned to a node',
    ({ instance }) => instance.owner.epoch,
  ),
  field(
    'owner_boot',
    'OwnerBoot',
    'number',
    'Boot number of the primary node when the instance was assigned to it',
    ({ instance }) => instance.owner.boot,
  ),
  field(
    'generation_id',
    'GenerationID',
    'text',
    'VM generation ID that the guest gets when it starts (needs vmgenid)',
    ({ context, instance, hvparams }) =>
      hasGenerationId(hvparams) ? generationId(context.cluster, instance) : null,
  ),
  field(
    'machine',
    'Machine',
    'other',
    'System UUID, chipset, ID for cloud-init, and serial numbers, names and slots of the disks and NICs that a KVM guest sees',
    ({ instance, hvparams }) =>
      hypervisorHas(instance.hypervisor, 'qemu') ? showMachine(instance, hvparams) : null,
  ),
];

const own_names = [...identity, ...placement, ...parameters, ...storage, ...state, ...device_fields];

export const instance_fields: readonly Field<InstanceRow>[] = [
  ...own_names,
  alias(own_names, 'vcpus', 'be/vcpus'),
  alias(own_names, 'be/memory', 'be/maxmem'),
  alias(own_names, 'sda_size', 'disk.size/0'),
  alias(own_names, 'sdb_size', 'disk.size/1'),
  alias(own_names, 'ip', 'nic.ip/0'),
  alias(own_names, 'mac', 'nic.mac/0'),
  alias(own_names, 'bridge', 'nic.bridge/0'),
  alias(own_names, 'nic_mode', 'nic.mode/0'),
  alias(own_names, 'nic_link', 'nic.link/0'),
  alias(own_names, 'nic_network', 'nic.network/0'),
  ...skeins_own,
  ...protection_fields,
  ...guest_detail_fields,
];

const max_namesakes = 10;

export const instance_resource: Resource = createResource({
  what: 'instance',
  access: { kind: 'instance', field: 'name' },
  fields: instance_fields,
  rows: (context) => context.state.list('instances').map((instance) => new InstanceRow(context, instance)),
  names: ({ instance }) => [instance.name, instance.uuid],
  one(context, name) {
    const instance = findNamedInstance(context.state, name);
    return instance && new InstanceRow(context, instance);
  },
  equal(context, field, value) {
    if (typeof value !== 'string' || (field !== 'name' && field !== 'uuid')) return null;
    const { state } = context;
    const found =
      field === 'uuid'
        ? [state.get('instances', value)]
        : [
            ...state.find('instances', `name ${normalizeName(value)}`),
            ...state.find('instances', `short ${normalizeName(value)}`),
          ];
    // If a short name matches many instances, return null, which makes the caller scan all instances.
    // Repeating this lookup for each part of a query's filter would cost more.
    if (found.length > max_namesakes) return null;
    return found.flatMap((instance) => (instance ? new InstanceRow(context, instance) : []));
  },
});
