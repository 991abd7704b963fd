/** Gives a user or a group of users a role in a project (a tenant), or revokes it. */

import { storedDn } from '../../../config/access/distinguished-names.ts';
import { groupsWithRoles } from '../../../config/access/member-roles.ts';
import type { StateView } from '../../../config/api.ts';
import { parseMember } from '../../../config/projects/lookup.ts';
import { role } from '../../../config/projects/project-schemas.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, oneOf, type Parsed, parser, text, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { commitPlanned, projectLocks } from './project-spec.ts';

const params = { project_name: name, member: text, role: oneOf(...role.options, 'none') };

/**
 * Adds the realm (the LDAP or OpenID Connect login source) to a group name that has none, so that a group of
 * the same name in a realm that is added later does not gain the role.
 */
function withRealm(state: StateView, member: string): string {
  const group = /^group:([^:]+)$/.exec(member)?.[1];
  if (group === undefined) return member;
  const [realm, another] = state.list('realms');
  if (realm === undefined)
    throw wrongInput(
      'groups come from a realm, but the cluster has none; see skein realm add, or use user:NAME',
    );
  if (another !== undefined) throw wrongInput('the cluster has several realms; use group:REALM:NAME');
  return `group:${realm.name}:${group}`;
}

/**
 * Normalizes the DN of an LDAP group to the spelling that the project has stored. A DN has many equivalent
 * spellings, and a revocation must find the grant with any of them.
 */
function canonical(state: StateView, project_name: string, member: string): string {
  const parsed = parseMember(member);
  if (parsed?.kind !== 'group') return member;
  const realm = state.get('realms', parsed.realm);
  if (realm?.settings.type !== 'ldap') return member;
  if (!parsed.name.includes('='))
    throw wrongInput(
      'name an LDAP group by its DN, such as group:cn=ops,dc=example,dc=org',
      invalidParameter('member'),
    );
  const project = state.get('projects', project_name);
  return `group:${realm.name}:${storedDn(project ? groupsWithRoles(project, realm.name) : [], parsed.name)}`;
}

export const projectGrant: Opcode<Parsed<typeof params>> = {
  id: 'OP_PROJECT_GRANT',
  version: 1,
  rights: 'cluster',
  parse: parser(params),
  summary: (given) => summary('OP_PROJECT_GRANT', given.project_name),
  locks: projectLocks,
  run: (ctx: RunContext, given) =>
    commitPlanned(ctx, (time) => ({
      type: 'project-grant',
      time,
      name: given.project_name,
      member: canonical(ctx.state, given.project_name, withRealm(ctx.state, given.member)),
      role: given.role === 'none' ? null : given.role,
    })),
};
