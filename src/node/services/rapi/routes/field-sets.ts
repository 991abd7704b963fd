/**
 * The fields that Ganeti's remote API returns for single objects and for listings with `bulk=1`, and the
 * compatibility values that it adds to them.
 */
import { type DrbdSetting, toGanetiTemplate } from '../../../../config/disk-templates.ts';
import { type Dict, isDict } from '../request.ts';

const common = ['ctime', 'mtime', 'uuid', 'serial_no', 'tags'] as const;

export const field_sets = {
  instance: [
    'name',
    'admin_state',
    'os',
    'pnode',
    'snodes',
    'disk_template',
    'nic.ips',
    'nic.macs',
    'nic.modes',
    'nic.uuids',
    'nic.names',
    'nic.links',
    'nic.networks',
    'nic.networks.names',
    'nic.bridges',
    'network_port',
    'disk.sizes',
    'disk.spindles',
    'disk_usage',
    'disk.uuids',
    'disk.names',
    'beparams',
    'hvparams',
    'oper_state',
    'oper_ram',
    'oper_vcpus',
    'status',
    'custom_hvparams',
    'custom_beparams',
    'custom_nicparams',
    'custom_osparams',
    'hypervisor',
    ...common,
  ],
  node: [
    'name',
    'offline',
    'master_candidate',
    'drained',
    'dtotal',
    'dfree',
    'sptotal',
    'spfree',
    'mtotal',
    'mnode',
    'mfree',
    'pinst_cnt',
    'sinst_cnt',
    'ctotal',
    'cnos',
    'cnodes',
    'csockets',
    'pip',
    'sip',
    'role',
    'pinst_list',
    'sinst_list',
    'master_capable',
    'vm_capable',
    'ndparams',
    'group.uuid',
    ...common,
  ],
  group: [
    'alloc_policy',
    'name',
    'node_cnt',
    'node_list',
    'ipolicy',
    'custom_ipolicy',
    'diskparams',
    'custom_diskparams',
    'ndparams',
    'custom_ndparams',
    ...common,
  ],
  network: [
    'name',
    'network',
    'gateway',
    'network6',
    'gateway6',
    'mac_prefix',
    'free_count',
    'reserved_count',
    'map',
    'group_list',
    'inst_list',
    'external_reservations',
    ...common,
    'reserved_ranges',
    'reserved_ranges6',
  ],
  filter: ['watermark', 'priority', 'predicates', 'action', 'reason_trail', 'uuid'],
} as const satisfies Record<string, readonly string[]>;

export const job_fields = [
  'id',
  'ops',
  'status',
  'summary',
  'opstatus',
  'received_ts',
  'start_ts',
  'end_ts',
] as const;

/** Converts an instance policy for Ganeti's tools, which refuse a policy with a key that they do not know. */
export function policyForClients(policy: unknown, cluster: DrbdSetting): unknown {
  if (!isDict(policy)) return policy;
  const { 'memory-ratio': _ours, 'disk-templates': templates, ...rest } = policy;
  if (!Array.isArray(templates)) return rest;
  return {
    ...rest,
    'disk-templates': [...new Set(templates.map((name) => toGanetiTemplate(name, cluster)))],
  };
}

/** Adapts a row to Ganeti's remote API, which adds some fields for old clients. */
export function adapted(kind: keyof typeof field_sets, row: Dict, cluster: DrbdSetting): Dict {
  switch (kind) {
    case 'instance': {
      const { beparams } = row;
      const with_memory = isDict(beparams) ? { ...beparams, memory: beparams['maxmem'] } : beparams;
      return { ...row, beparams: with_memory };
    }
    case 'node':
      return { ...row, secondary_ip: row['sip'] };
    case 'group':
      return {
        ...row,
        ipolicy: policyForClients(row['ipolicy'], cluster),
        custom_ipolicy: policyForClients(row['custom_ipolicy'], cluster),
      };
    default:
      return row;
  }
}
