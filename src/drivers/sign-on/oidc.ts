/** Redeems a code or a refresh token at an OpenID provider, and reads the user's groups. */

import * as oidc from 'openid-client';
import type { OidcSettings } from '../../config/access/realm-schemas.ts';
import { decodeStream } from '../../text/decode.ts';
import { input_limits } from '../../text/input-limits.ts';
import { sendRequest } from '../outbound/request.ts';
import { claimAt, groupsOf, shownClaims, stringsOf } from './claims.ts';
import {
  type Answer,
  type NoteStep,
  type Provider,
  provider_timeout_ms,
  type Question,
  reasonOf,
} from './types.ts';

type Tokens = oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers;

function outboundFetch(ca: string): oidc.CustomFetch {
  // This timeout is shorter than that of the whole process, so that a new refresh token is still reported if
  // the UserInfo request hangs.
  const signal = AbortSignal.timeout(provider_timeout_ms - 500);
  return async (url, { method, headers, body }) => {
    const answer = await sendRequest(new URL(url), {
      method,
      headers,
      ca,
      signal,
      ...(body ? { body: String(body) } : {}),
    });
    return new Response((await decodeStream(answer, input_limits.request)) || null, {
      status: answer.statusCode!,
      headers: { 'content-type': answer.headers['content-type'] ?? '' },
    });
  };
}

/**
 * HTTP Basic authentication for the client. The library's own version also percent-encodes "-", "." and "_",
 * which is never needed and which some providers do not decode.
 */
function basicAuth(secret: string): oidc.ClientAuth {
  return (_server, { client_id }, _body, headers) =>
    headers.set('authorization', `Basic ${btoa([client_id, secret].map(encodeURIComponent).join(':'))}`);
}

/**
 * Chooses how the client authenticates. Basic is preferred, because a provider that announces both methods
 * may still allow a client only Basic.
 */
function clientAuth({ client_auth }: OidcSettings, secret: string): oidc.ClientAuth {
  if (secret === '') return oidc.None();
  return (server, ...rest) => {
    const has_basic = server.token_endpoint_auth_methods_supported?.includes('client_secret_basic') ?? true;
    const uses_basic = client_auth ? client_auth === 'basic' : has_basic;
    return (uses_basic ? basicAuth : oidc.ClientSecretPost)(secret)(server, ...rest);
  };
}

/**
 * Returns why the user's groups are unknown, or null if they are known. Providers omit an empty claim, so a
 * missing claim normally means that the user has no groups. This function detects the exceptions.
 */
function whyGroupsAreUnknown(claim: string, id_token?: object, info?: object): string | null {
  const has = (path: string): boolean =>
    [id_token, info].some((claims) => claimAt(claims, path) !== undefined);
  if (has(claim)) return null;
  if (has(`_claim_names.${claim}`))
    return `the provider has withheld the claim ${claim}, probably because the user has too many groups`;
  return id_token ? null : `the provider sent neither an ID token nor the claim ${claim}`;
}

function isRefusal(error: unknown): boolean {
  if (error instanceof oidc.ResponseBodyError)
    return ['invalid_grant', 'access_denied'].includes(error.error);
  // Glewlwyd refuses a refresh token with an empty answer. The error page of a proxy has a body.
  const { cause } = error as Error;
  if (cause instanceof Response) return cause.status === 400 && cause.body === null;
  return error instanceof oidc.AuthorizationResponseError;
}

async function identify(
  config: oidc.Configuration,
  settings: OidcSettings,
  tokens: Tokens,
  subject: string,
  note: NoteStep,
): Promise<Answer> {
  const refresh_token = tokens.refresh_token ?? null;
  try {
    const id_token = tokens.claims();
    note('ID token', shownClaims(id_token));
    const has_info = config.serverMetadata().userinfo_endpoint !== undefined;
    const info = has_info ? await oidc.fetchUserInfo(config, tokens.access_token, subject) : undefined;
    note('UserInfo', shownClaims(info));
    const reason = whyGroupsAreUnknown(settings.groups_claim, id_token, info);
    if (reason) return { type: 'failed', reason, refresh_token, is_public: true };
    const values = (claim: string): readonly unknown[] => [claimAt(id_token, claim), claimAt(info, claim)];
    const login = (values(settings.name_claim).flatMap(stringsOf)[0] || subject).slice(0, 64).toWellFormed();
    const groups = values(settings.groups_claim).flatMap(groupsOf);
    return { type: 'identity', subject, login, groups, refresh_token };
  } catch (error) {
    return { type: 'failed', reason: reasonOf(error), refresh_token };
  }
}

export async function askOpenId(
  { settings, secret, ca }: Provider<OidcSettings>,
  question: Question,
  note: NoteStep,
): Promise<Answer> {
  if (question.type === 'password') throw new Error('the realm does not use passwords');
  note('Issuer', settings.issuer);
  const config = await oidc.discovery(
    new URL(settings.issuer),
    settings.client_id,
    {},
    clientAuth(settings, secret),
    {
      [oidc.customFetch]: outboundFetch(ca),
    },
  );
  note('Discovery', `the login page is ${config.serverMetadata().authorization_endpoint}`);
  if (question.type === 'discover')
    return { type: 'endpoint', url: oidc.buildAuthorizationUrl(config, {}).href };
  try {
    if (question.type === 'renew') {
      const tokens = await oidc.refreshTokenGrant(config, question.refresh_token ?? '');
      return await identify(config, settings, tokens, tokens.claims()?.sub ?? question.subject, note);
    }
    const tokens = await oidc.authorizationCodeGrant(config, new URL(question.url), {
      pkceCodeVerifier: question.verifier,
      expectedState: question.state,
      expectedNonce: question.nonce,
    });
    return await identify(config, settings, tokens, tokens.claims()!.sub, note);
  } catch (error) {
    if (isRefusal(error)) return { type: 'refused', reason: reasonOf(error) };
    throw error;
  }
}
