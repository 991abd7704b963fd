/**
 * Removes API tokens and login sessions when their user loses the necessary rights or project roles. The user
 * of a token is the one who created it. A realm is an LDAP or OpenID Connect login source.
 */
import { includesRole } from '../projects/roles.ts';
import { type Draft, touched } from '../store/draft.ts';
import { externalRights } from './external-users.ts';
import { missingRight } from './grants.ts';
import { externalRoles, localRoles, rightsCoverRole } from './member-roles.ts';
import type { ExternalUser } from './realm-schemas.ts';
import type { ApiToken } from './tables.ts';

export function mayLogIn(draft: Draft, user: ExternalUser): boolean {
  return externalRights(draft, user).length > 0 || externalRoles(draft.values('projects'), user).size > 0;
}

/**
 * Whether the token may still exist. Its project, if it has one, must exist. If the token records who created
 * it (`owner` or `maker`), that user must still have all the rights, or the role, that the token has.
 */
export function mayExist(draft: Draft, { rights, project, role, owner, maker }: ApiToken): boolean {
  const user = owner === undefined ? null : draft.get('external_users', owner);
  if (user === undefined) return false;
  const holder = user && { rights: externalRights(draft, user), is_token: false };
  if (project === undefined || role === undefined)
    return holder === null || missingRight(holder, { rights, is_token: true }) === null;
  const found = draft.get('projects', project);
  if (!found) return false;
  if (maker !== undefined) return includesRole(localRoles([found], maker).get(project), role);
  if (!user || !holder) return true;
  return rightsCoverRole(holder, role) || includesRole(externalRoles([found], user).get(project), role);
}

function removeTokens(draft: Draft, isAffected: (token: ApiToken) => boolean): void {
  for (const token of [...draft.values('api_tokens')])
    if (isAffected(token) && !mayExist(draft, token)) draft.delete('api_tokens', token.name);
}

/** Removes the tokens and sessions that these users may no longer have, and the users who may not log in. */
export function enforceRights(draft: Draft, users: readonly ExternalUser[]): void {
  for (const user of users) if (!mayLogIn(draft, user)) draft.delete('external_users', user.id);
  const ids = new Set(users.map(({ id }) => id));
  removeTokens(draft, ({ owner }) => owner !== undefined && ids.has(owner));
  for (const { id, owner } of [...draft.values('sessions')])
    if (owner && !draft.get('external_users', owner)?.confirmed_at) draft.delete('sessions', id);
}

/**
 * Removes the tokens, sessions and users of realms that the current grants no longer allow. Every command
 * that changes grants or removes a project calls this last.
 */
export function enforceRoles(draft: Draft): void {
  enforceRights(draft, [...draft.values('external_users')]);
  removeTokens(draft, ({ project }) => project !== undefined);
}

/**
 * Removes the project roles of the users and groups that `isGone` selects, so that a later user or realm of
 * the same name does not inherit them.
 */
export function dropGrants(draft: Draft, time: number, isGone: (member: string) => boolean): void {
  for (const project of [...draft.values('projects')]) {
    const grants = project.grants.filter(({ member }) => !isGone(member));
    if (grants.length < project.grants.length)
      draft.put('projects', project.name, touched({ ...project, grants }, time));
  }
  enforceRoles(draft);
}
