/** The query fields of node groups. */

import { fillIPolicy } from '../../../../config/cluster/ipolicy.ts';
import { default_diskparams } from '../../../../config/defaults.ts';
import { policy_template_names, usesDrbd } from '../../../../config/disk-templates.ts';
import type { NodeGroup } from '../../../../config/model.ts';
import { fillNdParams } from '../../../../config/params.ts';
import type { QueryContext } from '../context.ts';
import { type Field, field, itemFields, naturalOrder } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import { group_cpu_fields } from './cpu-fields.ts';
import { parameterFields } from './parameter-fields.ts';

export interface GroupRow {
  readonly context: QueryContext;
  readonly group: NodeGroup;
}

const nodes = ({ context, group }: GroupRow) => context.nodesOf(group.uuid);
const primaries = (row: GroupRow) => nodes(row).flatMap(({ uuid }) => row.context.primariesOf(uuid));
const ndparams = ({ context, group }: GroupRow) => fillNdParams(context.cluster, group, { ndparams: {} });
const sorted = (items: readonly { readonly name: string }[]) =>
  naturalOrder(
    items.map(({ name }) => name),
    (name) => name,
  );

/** Returns the group's effective disk parameters for every disk template. */
function diskparams({ context, group }: GroupRow): unknown {
  const templates = new Set([...policy_template_names, ...context.cluster.enabled_disk_templates]);
  return Object.fromEntries(
    [...templates].map((template) => [
      template,
      {
        ...(usesDrbd(template) && !context.cluster.drbd_enabled ? {} : default_diskparams[template]),
        ...context.cluster.diskparams[template],
        ...group.diskparams[template],
      },
    ]),
  );
}

export const group_fields: readonly Field<GroupRow>[] = [
  field('name', 'Group', 'text', 'Group name', ({ group }) => group.name),
  ...itemFields<GroupRow>('Group', ({ group }) => group),
  field(
    'alloc_policy',
    'AllocPolicy',
    'text',
    'Allocation policy for group',
    ({ group }) => group.alloc_policy,
  ),
  field('ndparams', 'NDParams', 'other', 'Node parameters', ndparams),
  field(
    'custom_ndparams',
    'CustomNDParams',
    'other',
    'Custom node parameters',
    ({ group }) => group.ndparams,
  ),
  ...parameterFields('ndp', ndparams),
  field('diskparams', 'DiskParameters', 'other', 'Disk parameters (merged)', diskparams),
  field(
    'custom_diskparams',
    'CustomDiskParameters',
    'other',
    'Custom disk parameters',
    ({ group }) => group.diskparams,
  ),
  field('ipolicy', 'InstancePolicy', 'other', 'Instance policy limitations (merged)', ({ context, group }) =>
    fillIPolicy(context.cluster, group),
  ),
  field(
    'custom_ipolicy',
    'CustomInstancePolicy',
    'other',
    'Custom instance policy limitations',
    ({ group }) => group.ipolicy ?? {},
  ),
  field('node_cnt', 'Nodes', 'number', 'Number of nodes', (row) => nodes(row).length),
  field('node_list', 'NodeList', 'other', 'List of nodes', (row) => sorted(nodes(row))),
  field('pinst_cnt', 'Instances', 'number', 'Number of primary instances', (row) => primaries(row).length),
  field('pinst_list', 'InstanceList', 'other', 'List of primary instances', (row) => sorted(primaries(row))),
  ...group_cpu_fields,
];

export const group_resource: Resource = createResource({
  what: 'group',
  access: { kind: 'group', field: 'name' },
  fields: group_fields,
  rows: (context) => context.state.list('groups').map((group) => ({ context, group })),
  names: ({ group }) => [group.name, group.uuid],
});
