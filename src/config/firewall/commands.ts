/**
 * The commands on security groups. They ensure that every group that a NIC, a network or a rule refers to
 * exists.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkLevel } from '../levels.ts';
import { heldNics } from '../networks/pool.ts';
import { command, type Obstacle } from '../store/declare-command.ts';
import { born, type Draft, touched } from '../store/draft.ts';
import { refuse, refuseRangeError, shown } from '../store/refused.ts';
import { needSecurityGroups } from './check-filters.ts';
import { namesFilters } from './filter-params.ts';
import { groupsNaming, max_rules, storedRules } from './group-rules.ts';
import { isBlocked } from './nic-filter.ts';
import { checkGroupName, parseRule } from './rule.ts';
import type { SecurityGroup } from './tables.ts';

const rules = z.array(is.text).max(max_rules);
const group_fields = { description: is.text, allow: rules, drop: rules };

export const commands = {
  'security-group-add': command({
    level: 4,
    fields: {
      group: z.strictObject({
        uuid: is.id,
        name: is.checked(checkGroupName),
        project: z.exactOptional(is.name),
        ...group_fields,
      }),
    },
    apply(draft, { group, time }): void {
      if (draft.get('security_groups', group.name) !== undefined)
        refuse('exists', `security group ${group.name} already exists`);
      draft.checkLimit('security_groups');
      put(draft, { ...group, ...born({ time }, group.uuid) });
    },
  }),
  /** Replaces the fields of a security group that are listed in `changes`. */
  'security-group-set': command({
    level: 4,
    fields: { name: is.name, changes: z.strictObject(is.optional(group_fields)) },
    apply(draft, { name, changes, time }): void {
      put(draft, touched({ ...existing(draft, name), ...changes }, time));
    },
  }),
  'security-group-remove': command({
    level: 4,
    fields: { name: is.name },
    apply(draft, { name }): void {
      existing(draft, name);
      draft.delete('security_groups', name);
      const networks = [...draft.values('networks')].filter(({ firewall }) => firewall?.includes(name));
      const users = [
        ...draft.find('instances', `firewall ${name}`).map((instance) => `instance ${instance.name}`),
        ...networks.map((network) => `network ${network.name}`),
        ...groupsNaming(draft.values('security_groups'), name).map((other) => `a rule of ${other}`),
      ];
      const more = users.length > 5 ? ` and ${users.length - 5} more` : '';
      if (users.length > 0)
        refuse('in-use', `security group ${name} is still used by ${users.slice(0, 5).join(', ')}${more}`);
    },
  }),
};

function existing(draft: Draft, name: string): SecurityGroup {
  return (
    draft.get('security_groups', name) ?? refuse('not-found', `there is no security group ${shown(name)}`)
  );
}

const namesIcmpTypes = ({ allow, drop }: SecurityGroup): boolean =>
  [...allow, ...drop].some((rule) => rule.includes('icmp') && parseRule(rule).icmp_types !== undefined);

function put(draft: Draft, group: SecurityGroup): void {
  const allow = refuseRangeError(() => storedRules(group.allow));
  const drop = refuseRangeError(() => storedRules(group.drop));
  if (namesIcmpTypes({ ...group, allow, drop }))
    checkLevel('a rule with an ICMP type', draft.cluster().feature_level);
  // The group is stored before its references are checked, because its rules may refer to the group itself.
  draft.put('security_groups', group.name, { ...group, allow, drop });
  for (const rule of [...allow, ...drop]) needSecurityGroups(draft, parseRule(rule).groups);
}

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  for (const instance of level < 5 ? draft.values('instances') : [])
    if (heldNics(instance).some(isBlocked))
      yield [
        7,
        `a NIC whose security group is missing; create the groups of instance ${instance.name} first`,
      ];
  for (const group of level < 5 ? draft.values('security_groups') : [])
    if (namesIcmpTypes(group))
      yield [7, `rules with ICMP types; remove them from security group ${group.name} first`];
  if (level >= 4) return;
  for (const instance of draft.values('instances'))
    if (heldNics(instance).some(({ nicparams }) => namesFilters(nicparams)))
      yield [
        7,
        `the NIC parameters firewall, source_check, extra_sources and max_connections; remove them from instance ${instance.name} first`,
      ];
}
