/** The roles that users have in projects. They are computed from the grants, never stored with the user. */
import type { Role } from '../projects/project-schemas.ts';
import { includesRole, type Roles } from '../projects/roles.ts';
import type { Project } from '../projects/tables.ts';
import { type Holder, missingRight } from './grants.ts';
import type { ExternalUser } from './realm-schemas.ts';

function rolesOf(projects: Iterable<Project>, members: ReadonlySet<string>): Roles {
  const roles = new Map<string, Role>();
  for (const { name, grants } of projects)
    for (const { member, role } of grants)
      if (members.has(member) && !includesRole(roles.get(name), role)) roles.set(name, role);
  return roles;
}

export function localRoles(projects: Iterable<Project>, name: string): Roles {
  return rolesOf(projects, new Set([`user:${name}`]));
}

/** In each project, the user has the highest role of their groups. */
export function externalRoles(
  projects: Iterable<Project>,
  { realm, groups }: Pick<ExternalUser, 'realm' | 'groups'>,
): Roles {
  return rolesOf(projects, new Set(groups.map((group) => `group:${realm}:${group}`)));
}

/**
 * Returns the names of the user groups of a realm (an LDAP or OpenID Connect login source) that have a role
 * in the project.
 */
export function groupsWithRoles({ grants }: Project, realm: string): readonly string[] {
  const prefix = `group:${realm}:`;
  return grants.flatMap(({ member }) => (member.startsWith(prefix) ? [member.slice(prefix.length)] : []));
}

/** Whether these rights allow everything that the role would allow in any project. */
export function rightsCoverRole(holder: Holder, role: Role): boolean {
  return missingRight(holder, { rights: [role === 'viewer' ? '*:read' : '*:*'], is_token: false }) === null;
}
