/**
 * Who may manage users, API tokens and join tokens. The caller must be an administrator, and can neither create nor
 * change a credential that has more rights than their own. What a token grants must expire no later than it does. Pure.
 */
import { expandPresets } from '../../config/access/api-token.ts';
import { type Holder, missingRight } from '../../config/access/grants.ts';
import { HttpError, shortened } from '../api/http-error.ts';
import { type Bearer, needs, type Pass } from './bearer.ts';

export const administers = needs(['cluster'], 'modify', 'administration');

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

function needLocal(who: Bearer, action: string): void {
  if (who.token.owner !== undefined)
    throw forbidden(who, `depends on a realm, and therefore cannot ${action}; log in as a local user`);
}

/** Users and nodes never expire. */
function needLastingRights(who: Bearer, rights: Rights, action: string): void {
  needLocal(who, action);
  needRightsOf(who, { rights: expandPresets(rights), is_token: false }, action);
  if (typeof who.token.expires === 'number')
    throw forbidden(
      who,
      `expires, and therefore cannot ${action}; log in as a user, or use a token that never expires`,
    );
}

/** One's own password needs the old one, and the last administrator must not lock everybody out. */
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
}

/** Makes the rule for administrators who also pass `check`. */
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

/** The method checks the expiry, because it has the clock. */
export function addsToken<P extends { readonly rights: Rights }>(
  who: Bearer,
  params: P,
  pass: Pass<P>,
): Promise<unknown> {
  return administers(who, params, () => {
    needRightsOf(who, { rights: expandPresets(params.rights), is_token: true }, 'create this token');
    return pass({ ...params, not_after: who.token.expires ?? null, owner: who.token.owner });
  });
}

export const removesToken = rule<Named>((who, { name }) => {
  const token = who.state.get('api_tokens', name);
  if (!token) throw new HttpError(404, `there is no API token ${shortened(name)}`);
  needRightsOf(who, { rights: token.rights, is_token: true }, `revoke the token ${name}`);
});

/** The host that joins can do everything. */
export const addsJoinToken = rule<object>((who) => needLastingRights(who, ['*:*'], 'create a join token'));

/** Whoever controls a realm can log in with any right, for ever. */
export const managesRealms = rule<object>((who) => needLastingRights(who, ['*:*'], 'manage realms'));

/** A stored password must not reach another server, where the caller could read it. */
export const changesRealm = rule<
  Named & { readonly settings: Readonly<Record<string, string>>; readonly secret?: string | undefined }
>((who, { name, settings: { url }, secret }) => {
  needLastingRights(who, ['*:*'], 'manage realms');
  const old = who.state.get('realms', name);
  const moves = old?.settings.type === 'ldap' && url !== undefined && url !== old.settings.url;
  if (moves && old.secret !== null && secret === undefined)
    throw new HttpError(400, 'secret: a new server needs the password again');
});
