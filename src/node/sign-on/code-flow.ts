/**
 * The two halves of an OpenID Connect login. Between them, only a sealed cookie knows of it, so any node can finish it.
 *
 * The provider sends the browser back to a page of the web interface, which posts the answer. That request comes from our
 * own origin, so it needs no exception from SameSite=Strict or from the guards against other sites.
 */

import { hash } from 'node:crypto';
import * as z from 'zod';
import type { OidcSettings } from '../../config/access/realm-schemas.ts';
import { clock_tolerance_s } from '../../config/lifetimes/lifetime.ts';
import type { Login, Sessions } from '../access/sessions.ts';
import { HttpError } from '../api/http-error.ts';

export const flow_lifetime_s = 600;

const pendingLogin = z.strictObject({
  realm: z.string(),
  realm_uuid: z.string(),
  redirect_uri: z.url(),
  expires: z.number(),
  challenge: z.strictObject({ state: z.string(), nonce: z.string(), verifier: z.string() }),
});
type PendingLogin = z.infer<typeof pendingLogin>;

/** Returns the provider's login page, and the value of the cookie. */
export async function beginLogin(
  { deps, realms }: Sessions,
  name: string,
  origin: string,
): Promise<{ readonly url: string; readonly sealed: string }> {
  const realm = await realms.find(name, 'oidc');
  const { scopes, prompt } = realm.settings as OidcSettings;
  const url = await realms.endpoint(realm);
  const random = (): string => Buffer.from(deps.env.secret(32)).toString('base64url');
  const [state, nonce, verifier] = [random(), random(), random()];
  const redirect_uri = new URL('/ui/sign-on', origin).href;
  const query = {
    ...{ redirect_uri, state, nonce, scope: scopes, ...(prompt && { prompt }) },
    code_challenge: hash('sha256', verifier, 'base64url'),
    code_challenge_method: 'S256',
  };
  for (const [key, value] of Object.entries(query)) url.searchParams.set(key, value);
  const pending: PendingLogin = {
    ...{ realm: name, realm_uuid: realm.uuid, redirect_uri },
    expires: deps.env.wall_s() + flow_lifetime_s,
    challenge: { state, nonce, verifier },
  };
  return { url: url.href, sealed: await deps.seal(JSON.stringify(pending)) };
}

function readCookie({ deps }: Sessions, sealed: string): PendingLogin | null {
  try {
    const pending = pendingLogin.parse(JSON.parse(deps.unseal(sealed)));
    const left_s = pending.expires - deps.env.wall_s();
    return left_s > 0 && left_s <= flow_lifetime_s + clock_tolerance_s ? pending : null;
  } catch {
    // The client may have sent another sealed secret, which the error would quote.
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
