/**
 * Builds the content of Ganeti's `info` commands, with Ganeti's labels, which scripts search for. This module
 * does no I/O.
 */

import { poolOf, templateOf } from '../../src/config/disk-templates.ts';
import { conditionText } from '../../src/text/terms.ts';
import { formatSize } from '../options/sizes.ts';
import { formatTime, type Row } from '../output/fields.ts';
import { pythonText } from './job-lines.ts';

export type Dict = Readonly<Record<string, unknown>>;
const dict = (value: unknown): Dict => (value ?? {}) as Dict;
const list = (value: unknown): readonly unknown[] => (value ?? []) as readonly unknown[];

const joined = (value: unknown): string => list(value).join(', ');

/**
 * Formats a disk's `logical_id` as Ganeti does. For a logical volume, the path /dev/GROUP/NAME becomes
 * GROUP/NAME.
 */
function logicalIdText(template: string, path: string): string {
  if (template === 'rbd') return `['rbd', '${path}']`;
  if (template === 'ext') return `['${path.replace(':', "', '")}']`;
  if (template === 'blockdev') return `['manual', '${path}']`;
  const on_lvm = templateOf(template).on_lvm !== undefined && path.startsWith('/dev/');
  return on_lvm || poolOf(template)?.storage_type === 'lvm-vg'
    ? path.replace(/^\/dev\//, '')
    : `['loop', '${path}']`;
}

/** Ganeti prints parameters in the order of their names, at every level. */
function sorted(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(entries.map(([key, item]) => [key, sorted(item)]));
}

/** Returns all parameters. A parameter that is not set in `custom` is shown in the form `default (64)`. */
const withDefaults = (filled: unknown, custom: unknown): Dict =>
  Object.fromEntries(
    Object.entries(dict(sorted(filled))).map(([key, value]) => [
      key,
      Object.hasOwn(dict(custom), key)
        ? value
        : `default (${Array.isArray(value) ? joined(value) : pythonText(value)})`,
    ]),
  );

function describeInstance(row: Row): Dict {
  const up = row.admin_state === 'up' ? 'up' : row.admin_state;
  const group = (name: unknown, uuid: unknown): string => `${name} (UUID ${uuid})`;
  const secondaries = list(row.snodes).map(
    (node, at) =>
      `${node} (group ${list(row['snodes.group'])[at]}, group UUID ${list(row['snodes.group.uuid'])[at]})`,
  );
  return {
    'Instance name': row.name,
    UUID: row.uuid,
    'Serial number': row.serial_no,
    'Creation time': formatTime(row.ctime),
    'Modification time': formatTime(row.mtime),
    State: `configured to be ${up}, actual state is ${row.oper_state === true ? 'up' : 'down'}`,
    Nodes: [
      { primary: row.pnode, group: group(row['pnode.group'], row['pnode.group.uuid']) },
      { secondaries: secondaries.join(', ') },
    ],
    'Operating system': row.os,
    'Operating system parameters': sorted({ ...dict(row.osparams), ...dict(row.osparams_private) }),
    'Allocated network port': row.network_port,
    Hypervisor: row.hypervisor,
    'Hypervisor parameters': withDefaults(row.hvparams, row.custom_hvparams),
    'Back-end parameters': sorted({
      ...withDefaults(row.beparams, row.custom_beparams),
      // `memory` is Ganeti's old parameter, from before it was split into `minmem` and `maxmem`.
      memory: withDefaults(row.beparams, {}).maxmem,
    }),
    NICs: list(row['nic.macs']).map((mac, at) => {
      const of = (field: string) => list(row[field])[at];
      const more = String(of('nic.addresses') ?? '')
        .split('+')
        .slice(1);
      return {
        [`nic/${at}`]: '',
        MAC: mac,
        IP: of('nic.ips'),
        ...(more.length > 0 && { 'further IPs': joined(more) }),
        mode: of('nic.modes'),
        link: of('nic.links'),
        vlan: of('nic.vlans') ?? '',
        network: of('nic.networks.names'),
        UUID: of('nic.uuids'),
        name: of('nic.names'),
      };
    }),
    'Disk template': row.disk_template,
    Disks: list(row['disk.sizes']).map((size, at) => ({
      [`disk/${at}`]: `${row.disk_template}, size ${formatSize(Number(size), 'h')}`,
      'access mode': list(row['disk.modes'])[at],
      logical_id: logicalIdText(String(row.disk_template), String(list(row['disk.paths'])[at])),
      'on primary': `${list(row['disk.paths'])[at]} (N/A:N/A)`,
      name: list(row['disk.names'])[at],
      UUID: list(row['disk.uuids'])[at],
    })),
    ...(list(row.tags).length > 0 && { Tags: joined(row.tags) }),
  };
}

function describeNode(row: Row): Dict {
  return {
    'Node name': row.name,
    'primary ip': row.pip,
    'secondary ip': row.sip,
    'master candidate': row.master_candidate,
    drained: row.drained,
    offline: row.offline,
    ...(row.powered === null ? {} : { powered: row.powered }),
    master_capable: row.master_capable,
    vm_capable: row.vm_capable,
    'primary for instances': list(row.pinst_list),
    'secondary for instances': list(row.sinst_list),
    'node parameters': withDefaults(row.ndparams, row.custom_ndparams),
    health: conditionText([row.health, row.health_reason].filter(Boolean).join(': ')),
  };
}

/**
 * Formats the time between two job timestamps of the form [seconds, microseconds], or returns `N/A` if either
 * is missing.
 */
function secondsBetween(from: unknown, to: unknown): string {
  const [a, b] = [from, to].map((moment) => list(moment).map(Number));
  if (a!.length < 2 || b!.length < 2) return 'N/A';
  return `${(b![0]! - a![0]! + (b![1]! - a![1]!) / 1e6).toFixed(6)} seconds`;
}

function describeJob(row: Row): Dict {
  const at = (field: string, op: number) => list(row[field])[op];
  return {
    'Job ID': row.id,
    Status: row.status,
    Received: formatTime(row.received_ts),
    'Processing start': formatTime(row.start_ts),
    'Processing end': formatTime(row.end_ts),
    'Total processing time': secondsBetween(row.received_ts, row.end_ts),
    Opcodes: list(row.ops).map((op, index) => ({
      Opcode: dict(op).OP_ID,
      Status: at('opstatus', index),
      'Processing start': formatTime(at('opstart', index)),
      'Execution start': formatTime(at('opexec', index)),
      'Processing end': formatTime(at('opend', index)),
      'Input fields': op,
      Result: at('opresult', index),
      'Execution log': list(at('oplog', index)).map((line) => {
        const [, time, kind, text] = line as readonly unknown[];
        return { Content: text, Time: formatTime(time), Type: kind };
      }),
    })),
  };
}

export function describeCluster(info: Dict): Dict {
  return {
    'Cluster name': info.name,
    'Cluster UUID': info.uuid,
    'Creation time': formatTime(info.ctime),
    'Modification time': formatTime(info.mtime),
    'Master node': info.master,
    'Architecture (this node)': `${list(info.architecture)[0]} (${list(info.architecture)[1]})`,
    Tags: list(info.tags).length === 0 ? '(none)' : joined(info.tags),
    'Default hypervisor': info.default_hypervisor,
    'Enabled hypervisors': joined(info.enabled_hypervisors),
    'Hypervisor parameters': sorted(info.hvparams),
    'OS-specific hypervisor parameters': sorted(info.os_hvp),
    'OS parameters': sorted(info.osparams),
    'Hidden OSes': joined(info.hidden_os),
    'Blacklisted OSes': joined(info.blacklisted_os),
    'Cluster parameters': {
      'candidate pool size': info.candidate_pool_size,
      'maximal number of jobs running simultaneously': info.max_running_jobs,
      'mac prefix': info.mac_prefix,
      'master netdev': info.master_netdev,
      'master netmask': info.master_netmask,
      'use external master IP address setup script': info.use_external_mip_script,
      'lvm volume group': info.volume_group_name,
      'lvm reserved volumes': list(info.reserved_lvs).join(', ') || '(none)',
      'file storage path': info.file_storage_dir,
      'shared file storage path': info.shared_file_storage_dir,
      'maintenance of node health': info.maintain_node_health,
      'uid pool': ((info.uid_pool ?? []) as readonly number[][])
        .map((range) => [...new Set(range)].join('-'))
        .join(', '),
      'default instance allocator': info.default_iallocator,
      'primary ip version': info.primary_ip_version,
      'preallocation wipe disks': info.prealloc_wipe_disks,
      'enabled disk templates': joined(info.enabled_disk_templates),
      'install image': info.install_image,
      'instance communication network': info.instance_communication_network,
      'zeroing image': info.zeroing_image,
      'enabled user shutdown': info.enabled_user_shutdown,
    },
    'Default node parameters': sorted(info.ndparams),
    'Default instance parameters': sorted(info.beparams),
    'Default nic parameters': sorted(info.nicparams),
    'Default disk parameters': sorted(info.diskparams),
    'Instance policy - limits for instances': describePolicy(info.ipolicy, info.ipolicy),
  };
}

/**
 * Describes the bounds and ratios of an instance policy. If `custom` is given, the values that it lacks are
 * shown as inherited defaults.
 */
function describePolicy(filled: unknown, custom: unknown = filled): Dict {
  const { minmax, std, 'disk-templates': templates, ...ratios } = withDefaults(filled, custom);
  const bounds = Array.isArray(minmax) ? minmax : list(dict(filled).minmax);
  const specs = (values: unknown) => (Array.isArray(minmax) ? sorted(values) : withDefaults(values, {}));
  return {
    'bounds specs': bounds.map((pair, at) =>
      Object.fromEntries(['max', 'min'].map((end) => [`${end}/${at}`, specs(dict(pair)[end])])),
    ),
    ...(custom === filled ? { std: sorted(std) } : {}),
    'allowed disk templates': Array.isArray(templates) ? joined(templates) : templates,
    ...ratios,
  };
}

function describeGroup(row: Row): Dict {
  const custom = dict(row.custom_diskparams);
  return {
    'Node group': row.name,
    'Node parameters': withDefaults(row.ndparams, row.custom_ndparams),
    'Disk parameters': Object.fromEntries(
      Object.entries(dict(row.diskparams)).map(([template, filled]) => [
        template,
        Object.keys(dict(filled)).length === 0 ? 'default ({})' : withDefaults(filled, custom[template]),
      ]),
    ),
    'Instance policy': describePolicy(row.ipolicy, dict(row.custom_ipolicy)),
  };
}

/** The function that builds the output of `info` for each program, keyed by the word after `gnt-`. */
export const described = {
  instance: describeInstance,
  node: describeNode,
  job: describeJob,
  group: describeGroup,
} as const;
