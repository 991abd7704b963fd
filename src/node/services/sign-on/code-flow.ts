/**
 * The two halves of an OpenID Connect login. Between them, the login's state is only in an encrypted cookie,
 * so any node can finish it.
 *
 * The provider redirects the browser to a page of the web interface, which then posts the answer. That
 * request comes from our own origin, so it needs no exception from SameSite=Strict or from the cross-site
 * checks.
 */

import { hash } from 'node:crypto';
import * as z from 'zod';
import type { OidcSettings } from '../../../config/access/realm-schemas.ts';
import { clock_tolerance_s } from '../../../config/lifetimes/lifetime.ts';
import type { Challenge } from '../../../drivers/sign-on/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { HttpError } from '../../base/api/http-error.ts';
import type { Login, Sessions } from '../access/sessions.ts';

export const flow_lifetime_s = 600;

export const challenge_schema = z.strictObject({
  state: z.string(),
  nonce: z.string(),
  verifier: z.string(),
});

const pendingLogin = z.strictObject({
  realm: z.string(),
  realm_uuid: z.string(),
  redirect_uri: z.url(),
  expires: z.number(),
  challenge: challenge_schema,
});
type PendingLogin = z.infer<typeof pendingLogin>;

/** Adds the parameters of a new login to the provider's endpoint. */
export function loginPage(
  env: Pick<Env, 'secret'>,
  { scopes, prompt, auth_params }: OidcSettings,
  endpoint: string,
  origin: string,
  state_prefix = '',
): { readonly url: string; readonly redirect_uri: string; readonly challenge: Challenge } {
  const url = new URL(endpoint);
  const random = (): string => Buffer.from(env.secret(32)).toString('base64url');
  const [state, nonce, verifier] = [state_prefix + random(), random(), random()];
  const redirect_uri = new URL('/ui/sign-on', origin).href;
  const query = {
    ...Object.fromEntries(new URLSearchParams(auth_params)),
    redirect_uri,
    state,
    nonce,
    scope: scopes,
    ...(prompt && { prompt }),
    code_challenge: hash('sha256', verifier, 'base64url'),
    code_challenge_method: 'S256',
  };
  for (const [key, value] of Object.entries(query)) url.searchParams.set(key, value);
  return { url: url.href, redirect_uri, challenge: { state, nonce, verifier } };
}

/**
 * Returns the URL of the provider's login page, and the value of the cookie.
 * @param state_prefix Tells the web interface that the login belongs to the command line, which will finish
 * it.
 */
export async function beginLogin(
  { deps, realms }: Sessions,
  name: string,
  origin: string,
  state_prefix = '',
): Promise<{ readonly url: string; readonly sealed: string }> {
  const realm = await realms.find(name, 'oidc');
  const endpoint = await realms.endpoint(realm);
  const { url, redirect_uri, challenge } = loginPage(
    deps.env,
    realm.settings as OidcSettings,
    endpoint.href,
    origin,
    state_prefix,
  );
  const pending: PendingLogin = {
    realm: name,
    realm_uuid: realm.uuid,
    redirect_uri,
    expires: deps.env.wall_s() + flow_lifetime_s,
    challenge,
  };
  return { url, sealed: await deps.seal(JSON.stringify(pending)) };
}

function readCookie({ deps }: Sessions, sealed: string): PendingLogin | null {
  try {
    const pending = pendingLogin.parse(JSON.parse(deps.unseal(sealed)));
    const left_s = pending.expires - deps.env.wall_s();
    return left_s > 0 && left_s <= flow_lifetime_s + clock_tolerance_s ? pending : null;
  } catch {
    // The error is dropped. The client may have sent some other encrypted secret, which the error message
    // would quote.
    return null;
  }
}

/** @param query the query string with which the provider has sent the browser back */
export async function finishLogin(
  sessions: Sessions,
  sealed: string,
  query: string,
  address: string,
): Promise<Login> {
  const unknown = new HttpError(
    401,
    'This login has expired, or was begun in another browser. Log in again.',
  );
  const pending = readCookie(sessions, sealed);
  const params = new URLSearchParams(query);
  if (!pending || params.get('state') !== pending.challenge.state) throw unknown;
  const realm = await sessions.realms.find(pending.realm, 'oidc');
  if (realm.uuid !== pending.realm_uuid) throw unknown;
  const url = `${pending.redirect_uri}?${params}`;
  return sessions.logInToRealm(realm, { type: 'code', url, ...pending.challenge }, address);
}
