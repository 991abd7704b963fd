/** The query fields of security groups. */

import type { StateView } from '../../../../config/api.ts';
import { groupsNaming } from '../../../../config/firewall/group-rules.ts';
import { memberInstances } from '../../../../config/firewall/members.ts';
import type { SecurityGroup } from '../../../../config/model.ts';
import { type Field, field, itemFields } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import { projectField } from './project-fields.ts';

export interface FirewallRow extends SecurityGroup {
  readonly state: StateView;
}

const namesOf = (objects: readonly { readonly name: string }[]): readonly string[] =>
  objects.map(({ name }) => name).sort();

export const firewall_fields: readonly Field<FirewallRow>[] = [
  field('name', 'Name', 'text', 'Name', ({ name }) => name),
  ...itemFields<FirewallRow>('Security group', (row) => ({ ...row, tags: [] })).filter(
    ({ name }) => name !== 'tags',
  ),
  field('description', 'Description', 'text', 'Description', ({ description }) => description),
  projectField(({ project }) => project),
  field('allow', 'Allow', 'other', 'Rules that allow connections', ({ allow }) => allow),
  field('drop', 'Drop', 'other', 'Rules that drop connections', ({ drop }) => drop),
  field('rule_cnt', 'Rules', 'number', 'Number of rules', ({ allow, drop }) => allow.length + drop.length),
  field(
    'inst_list',
    'InstanceList',
    'other',
    'Instances that have it on a NIC or through a network',
    ({ state, name }) => namesOf(memberInstances(state, name)),
  ),
  field(
    'inst_cnt',
    'Instances',
    'number',
    'Number of instances',
    ({ state, name }) => memberInstances(state, name).length,
  ),
  field('network_list', 'Networks', 'other', 'Networks that give it to their NICs', ({ state, name }) =>
    namesOf(state.list('networks').filter(({ firewall }) => firewall?.includes(name))),
  ),
  field('referenced_by', 'ReferencedBy', 'other', 'Security groups whose rules name it', ({ state, name }) =>
    groupsNaming(state.list('security_groups'), name),
  ),
];

export const firewall_resource: Resource = createResource({
  what: 'firewall',
  access: 'everything',
  fields: firewall_fields,
  rows: ({ state }) => state.list('security_groups').map((group) => ({ ...group, state })),
  names: ({ name, uuid }) => [name, uuid],
});
