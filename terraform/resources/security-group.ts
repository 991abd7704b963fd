/** The Terraform resource `skein_security_group`. */

import { storedRules } from '../../src/config/firewall/group-rules.ts';
import { parseRule } from '../../src/config/firewall/rule.ts';
import type { OpInput } from '../../src/config/model.ts';
import { queryRow } from '../cluster/query.ts';
import type { Session } from '../cluster/session.ts';
import { type Attribute, list, set, text } from '../model/attributes.ts';
import { owner, projectParam } from './ownership.ts';
import { byJobs, type Named, type Resource } from './resource.ts';

type Group = Named & Readonly<Record<'allow' | 'drop', readonly string[]>>;

const type = 'skein_security_group';

/** A dry run cannot use a group that the same apply has yet to create. */
const isNew = ({ pending, managed }: Session, name: string): boolean =>
  pending.has(`${type}/${name}`) && !managed.has(`${type}/${name}`);

/**
 * Returns a NIC or a network without the security groups that do not exist yet, so that a dry run can check
 * it.
 */
export function withoutNewGroups<T extends { readonly firewall?: readonly string[] }>(
  session: Session,
  user: T,
): T {
  return { ...user, firewall: user.firewall?.filter((name) => !isNew(session, name)) };
}

function withoutNewPeers(session: Session, group: Group): Group {
  const checkable = (rules: readonly string[]): string[] =>
    storedRules(rules).filter((rule) => !parseRule(rule).groups.some((name) => isNew(session, name)));
  return { ...group, allow: checkable(group.allow), drop: checkable(group.drop) };
}

const store = (OP_ID: string, { name, description, allow, drop }: Group, more = {}): OpInput[] => [
  { OP_ID, firewall_name: name, description, allow, drop, ...more },
];

const actions = byJobs<Group>({
  create: (wanted) => store('OP_FIREWALL_ADD', wanted, projectParam(wanted)),
  update: (_present, wanted) => store('OP_FIREWALL_SET_PARAMS', wanted),
  remove: ({ name }) => [{ OP_ID: 'OP_FIREWALL_REMOVE', firewall_name: name }],
});

const ruleSet = (about: string): Attribute =>
  set(about, { default: [], refers: ['firewall'], normalize: (rule) => storedRules([rule]) });

export const security_group: Resource<Group> = {
  type,
  about: 'Rules that filter the traffic of NICs.',
  id_field: 'uuid',
  attributes: {
    id: text('The UUID.', { output: true }),
    name: text('The name of the group.', { required: true, replaces: true }),
    project: owner,
    description: text('Free text.', { default: '' }),
    allow: ruleSet('The connections to allow, such as `in tcp 80,443` or `in tcp 22 from group:admin`.'),
    drop: ruleSet('The connections to drop, even if a rule allows them.'),
  },
  status: {
    instances: list('The instances that it applies to.'),
    networks: list('The networks that give it to all their NICs.'),
  },
  async read(session, key) {
    const fields = ['uuid', 'name', 'description', 'allow', 'drop', 'inst_list', 'network_list', 'project'];
    const row = await queryRow<Named>(session, 'firewall', fields, key);
    return (
      row && {
        ...row,
        project: row['project'] ?? '',
        id: String(row['uuid']),
        instances: row['inst_list'],
        networks: row['network_list'],
      }
    );
  },
  ...actions,
  checkCreate: (context, wanted) => actions.checkCreate(context, withoutNewPeers(context.session, wanted)),
  checkUpdate: (context, present, wanted) =>
    actions.checkUpdate(context, present, withoutNewPeers(context.session, wanted)),
};
