/**
 * Keeps projects from gaining trust through shared security groups. A rule with `group:NAME` trusts everyone
 * who can join that group. A shared security group is therefore either open to the instances of projects or
 * named in rules, but never both.
 */

import { because } from '../../errors/error-info.ts';
import { groupsNaming } from '../firewall/group-rules.ts';
import { parseRule } from '../firewall/rule.ts';
import type { SecurityGroup } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { needUsable } from './lookup.ts';

/** Whether the group exists, and {@link checkJoining} lets an instance of this project have it. */
export function mayJoin(
  groups: readonly SecurityGroup[],
  name: string,
  project: string | undefined,
): boolean {
  const group = groups.find((each) => each.name === name);
  if (group === undefined) return false;
  return (
    group.project === project || (group.project === undefined && groupsNaming(groups, name).length === 0)
  );
}

export function checkJoining(draft: Draft, name: string, project: string | undefined): void {
  const group = draft.get('security_groups', name);
  needUsable('security group', group, project);
  if (group?.project !== project && groupsNaming(draft.values('security_groups'), name).length > 0)
    refuse(
      'denied',
      `instances of project ${project} cannot have the shared security group ${name}, because rules trust its members; use a group of the project`,
      because('project-refuses'),
    );
}

const peersOf = (group: SecurityGroup | undefined): ReadonlySet<string> =>
  new Set(group && [...group.allow, ...group.drop].flatMap((rule) => parseRule(rule).groups));

export function checkNewPeers(draft: Draft, was: SecurityGroup | undefined, group: SecurityGroup): void {
  const known = peersOf(was);
  for (const name of peersOf(group)) {
    if (known.has(name)) continue;
    const peer = draft.get('security_groups', name);
    needUsable('security group', peer, group.project);
    if (peer?.project !== undefined) continue;
    if (group.project === undefined) refuseProjectMembers(draft, name);
    else needClosed(draft, name);
  }
}

function refuseProjectMembers(draft: Draft, name: string): void {
  const member = draft.find('instances', `firewall ${name}`).find(({ project }) => project !== undefined);
  if (member !== undefined)
    refuse(
      'denied',
      `a rule cannot name security group ${name}, because instance ${member.name} of project ${member.project} has joined it`,
    );
}

/**
 * Refuses a project's rule that names a shared group, unless a rule of a shared group already names it.
 * Otherwise one project could, by naming the group, prevent all other projects from joining it.
 */
function needClosed(draft: Draft, name: string): void {
  const shared = [...draft.values('security_groups')].filter(({ project }) => project === undefined);
  if (groupsNaming(shared, name).length === 0)
    refuse(
      'denied',
      `a project's rule cannot name the shared security group ${name}, because any project may join it until a shared group's rule names it; use addresses instead`,
    );
}
