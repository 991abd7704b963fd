/**
 * Declares what a member of a project (tenant) may see of each kind of object in a query, by their role
 * alone. A kind that is not listed here can only be queried with an explicit right, such as `node:read`. This
 * file does no I/O.
 */
import type { TableName } from '../../../../config/model.ts';
import { type Bearer, mayRead } from '../../../base/api/bearer.ts';
import type { QueryKind } from '../../query/fields/index.ts';
import type { HiddenCell } from '../../query/resource.ts';

interface Scope {
  /** The tables that are narrowed to the objects that the member may see. */
  readonly tables: readonly TableName[];
  readonly hidden?: (who: Bearer) => HiddenCell;
}

/**
 * Hides every field except `fields`, unless the caller has the right to read the object. Other projects use
 * these objects too, so a new field stays hidden until it is listed.
 */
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
const image_fields = [
  'name',
  'uuid',
  'former_uuids',
  'project',
  'ctime',
  'format',
  'size',
  'disk_size',
  'sha256',
];

export const query_scopes: ReadonlyMap<QueryKind, Scope> = new Map<QueryKind, Scope>([
  ['project', { tables: ['projects'] }],
  // A role lets a member see no nodes. They get an empty list instead of a refusal, so that they can use
  // routes that also query nodes, such as the metrics.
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
