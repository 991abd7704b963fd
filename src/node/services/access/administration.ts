/**
 * Pure access rules for managing users, API tokens and join tokens.
 *
 * - The caller must be an administrator, and can neither create nor change a credential that has more rights
 *   or roles than their own.
 * - The admin of a project manages only that project's tokens, and an operator only the tokens that they have
 *   created.
 * - A credential that a token creates must not outlive that token.
 */
import { expandPresets } from '../../../config/access/api-token.ts';
import { type Holder, missingRight } from '../../../config/access/grants.ts';
import { localRoles, rightsCoverRole } from '../../../config/access/member-roles.ts';
import type { Role } from '../../../config/projects/project-schemas.ts';
import { type Bearer, hasRole, mayAll, modifiesCluster, type Pass } from '../../base/api/bearer.ts';
import { HttpError, shortened } from '../../base/api/http-error.ts';

export const administers = modifiesCluster;

interface Named {
  readonly name: string;
}
type Rights = readonly string[];

function forbidden({ token, is_user }: Bearer, why: string): HttpError {
  return new HttpError(403, `Forbidden: the ${is_user ? 'user' : 'token'} ${token.name} ${why}`);
}

function needRightsOf(who: Bearer, other: Holder, action: string): void {
  const missing = missingRight({ rights: who.token.rights, is_token: !who.is_user }, other);
  if (missing !== null) throw forbidden(who, `lacks ${missing}, and therefore cannot ${action}`);
}

const coversRole = (who: Bearer, role: Role): boolean =>
  rightsCoverRole({ rights: who.token.rights, is_token: !who.is_user }, role);

function needRole(who: Bearer, project: string, role: Role, action: string): void {
  if (!hasRole(who, project, role) && !coversRole(who, role))
    throw forbidden(
      who,
      `lacks the role ${role} in project ${shortened(project)} or the rights for it (*:* and instance:console), and therefore cannot ${action}`,
    );
}

function needLocal(who: Bearer, action: string): void {
  if (who.token.owner !== undefined)
    throw forbidden(who, `depends on a realm, and therefore cannot ${action}; log in as a local user`);
}

/**
 * Checks a caller who grants rights to a user or a node. These never expire, so the caller's own credential
 * must not expire either.
 */
function needLastingRights(who: Bearer, rights: Rights, action: string): void {
  needLocal(who, action);
  needRightsOf(who, { rights: expandPresets(rights), is_token: false }, action);
  if (typeof who.token.expires === 'number')
    throw forbidden(
      who,
      `expires, and therefore cannot ${action}; log in as a user, or use a token that never expires`,
    );
}

/**
 * Checks that the caller may manage the named user, who must be somebody else. Changing one's own password
 * requires the old one, and the last administrator must not lock everybody out.
 */
function needOtherUser(who: Bearer, name: string, verb: string): void {
  needLocal(who, `${verb} a local user`);
  const user = who.state.get('users', name);
  if (!user) throw new HttpError(404, `there is no user ${shortened(name)}`);
  if (user.uuid === who.token.uuid)
    throw forbidden(
      who,
      `cannot ${verb} their own account here; use the account page, or ask another administrator`,
    );
  needRightsOf(who, { rights: user.rights, is_token: false }, `${verb} the user ${name}`);
  for (const [project, role] of localRoles(who.state.list('projects'), name))
    needRole(who, project, role, `${verb} the user ${name}`);
}

/** Builds an access rule that requires an administrator who also passes `check`. */
function rule<Checked>(check: (who: Bearer, params: Checked) => void) {
  return <P extends Checked>(who: Bearer, params: P, pass: Pass<P>): Promise<unknown> =>
    administers(who, params, () => {
      check(who, params);
      return pass(params);
    });
}

export const addsUser = rule<{ readonly rights: Rights }>((who, { rights }) =>
  needLastingRights(who, rights, 'add this user'),
);

export const changesUser = rule<Named & { readonly rights?: Rights | undefined }>(
  (who, { name, rights = [] }) => {
    needOtherUser(who, name, 'change');
    needLastingRights(who, rights, `change the user ${name}`);
  },
);

export const removesUser = rule<Named>((who, { name }) => needOtherUser(who, name, 'remove'));

interface WantedToken {
  readonly rights?: Rights | undefined;
  readonly project?: string | undefined;
  readonly role?: Role | undefined;
}

/**
 * Returns the local user on whose project role a new token depends, if any. A token that is created by
 * another token inherits that token's user.
 */
function makerOf(who: Bearer, role: Role): string | undefined {
  if (who.token.owner !== undefined || (mayAll(who, 'cluster', 'modify') && coversRole(who, role)))
    return undefined;
  return who.is_user ? who.token.name : who.state.get('api_tokens', who.token.name)?.maker;
}

/**
 * Returns whether the caller may create tokens for the project. A token with the role `operator` may not,
 * because revoking it after a leak would then not be enough.
 */
const makesTokens = (who: Bearer, project: string | undefined): boolean =>
  hasRole(who, project, who.is_user ? 'operator' : 'admin');

function managesByRole(who: Bearer, name: string): boolean {
  const token = who.state.get('api_tokens', name);
  if (!token || !makesTokens(who, token.project)) return false;
  if (hasRole(who, token.project, 'admin')) return true;
  return who.token.owner === undefined ? token.maker === who.token.name : token.owner === who.token.owner;
}

/**
 * The access rule for creating a token. It only passes the caller's expiry on as `not_after`. The method
 * checks it, because only the method has a clock.
 */
export function addsToken<P extends WantedToken>(who: Bearer, params: P, pass: Pass<P>): Promise<unknown> {
  const { rights = [], project, role = 'viewer' } = params;
  function add(): Promise<unknown> {
    needRightsOf(who, { rights: expandPresets(rights), is_token: true }, 'create this token');
    const bound = { ...params, not_after: who.token.expires ?? null, owner: who.token.owner };
    if (project === undefined) return pass(bound);
    needRole(who, project, role, 'create this token');
    return pass({ ...bound, maker: makerOf(who, role) });
  }
  return makesTokens(who, project) ? add() : administers(who, params, add);
}

export function listsTokens<P>(who: Bearer, params: P, pass: Pass<P>): Promise<unknown> {
  const projects = [...(who.roles?.keys() ?? [])].filter((project) => makesTokens(who, project));
  if (projects.length === 0 || mayAll(who, 'cluster', 'modify')) return administers(who, params, pass);
  return pass({ ...params, projects }).then((found) => ({
    tokens: (found as { tokens: readonly Named[] }).tokens.filter(({ name }) => managesByRole(who, name)),
  }));
}

export function removesToken<P extends Named>(who: Bearer, params: P, pass: Pass<P>): Promise<unknown> {
  const { name } = params;
  const token = who.state.get('api_tokens', name);
  if (managesByRole(who, name)) return pass(params);
  return administers(who, params, () => {
    if (!token) throw new HttpError(404, `there is no API token ${shortened(name)}`);
    needRightsOf(who, { rights: token.rights, is_token: true }, `revoke the token ${name}`);
    if (token.project && token.role) needRole(who, token.project, token.role, `revoke the token ${name}`);
    return pass(params);
  });
}

/** A join token requires all rights, because the host that joins gets full control of the cluster. */
export const addsJoinToken = rule<object>((who) => needLastingRights(who, ['*:*'], 'create a join token'));

/**
 * Managing realms (LDAP or OpenID Connect login sources) requires all rights, because whoever controls a
 * realm can log in with any right, indefinitely.
 */
export const managesRealms = rule<object>((who) => needLastingRights(who, ['*:*'], 'manage realms'));
