/** What roles add to each query resource. A resource that is not listed needs rights. Pure. */
import type { TableName } from '../../../../config/model.ts';
import { type Bearer, mayRead } from '../../../base/api/bearer.ts';
import type { QueryKind } from '../../query/fields/index.ts';
import type { HiddenCell } from '../../query/resource.ts';

interface Scope {
  /** The tables that the query sees only in part. */
  readonly tables: readonly TableName[];
  readonly hidden?: (who: Bearer) => HiddenCell;
}

/** Other projects use these objects too, so a new field is hidden until it is listed. */
function allBut(fields: readonly string[], kind?: 'network' | 'group'): (who: Bearer) => HiddenCell {
  return (who) => {
    const byRight = kind && mayRead(who, kind);
    return (field, row_name) => !fields.includes(field) && !byRight?.(row_name);
  };
}

const network_fields = [
  'name',
  'uuid',
  'network',
  'gateway',
  'network6',
  'gateway6',
  'dhcp',
  'dns_domain',
  'mtu',
  'overlay',
  'nat',
];
const image_fields = ['name', 'uuid', 'project', 'ctime', 'format', 'size', 'disk_size', 'sha256'];

export const query_scopes: ReadonlyMap<QueryKind, Scope> = new Map<QueryKind, Scope>([
  ['project', { tables: ['projects'] }],
  // A role shows no node. An empty list lets members use the routes that also ask for nodes, such as the
  // metrics.
  ['node', { tables: ['nodes'] }],
  ['instance', { tables: ['instances'] }],
  ['disk', { tables: ['disks'], hidden: () => (field) => field === 'logical_id' }],
  ['snapshot', { tables: ['snapshots'] }],
  ['schedule', { tables: ['backup_schedules', 'instances'] }],
  ['job', { tables: ['jobs'] }],
  ['image', { tables: ['images'], hidden: allBut(image_fields) }],
  ['firewall', { tables: ['security_groups', 'instances', 'networks'] }],
  ['network', { tables: ['networks'], hidden: allBut(network_fields, 'network') }],
  ['group', { tables: ['groups'], hidden: allBut(['name', 'uuid', 'alloc_policy', 'ipolicy'], 'group') }],
]);
