/** Redeems a code or a refresh token at an OpenID provider, and reads the user's groups. */
import * as oidc from 'openid-client';
import type { OidcSettings } from '../../config/access/realm-schemas.ts';
import { decodeStream } from '../../text/decode.ts';
import { input_limits } from '../../text/input-limits.ts';
import { sendRequest } from '../outbound/request.ts';
import { type Answer, type Provider, provider_timeout_ms, type Question, reasonOf } from './types.ts';

type Tokens = oidc.TokenEndpointResponse & oidc.TokenEndpointResponseHelpers;

function outboundFetch(ca: string): oidc.CustomFetch {
  // This ends before the process gives up, so that a new refresh token is still reported if UserInfo hangs.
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

function clientAuth(secret: string): oidc.ClientAuth {
  if (secret === '') return oidc.None();
  return (server, ...rest) => {
    const has_basic = server.token_endpoint_auth_methods_supported?.includes('client_secret_basic') ?? true;
    return (has_basic ? oidc.ClientSecretBasic : oidc.ClientSecretPost)(secret)(server, ...rest);
  };
}

async function identify(
  config: oidc.Configuration,
  settings: OidcSettings,
  tokens: Tokens,
  subject: string,
): Promise<Answer> {
  const refresh_token = tokens.refresh_token ?? null;
  try {
    const has_info = config.serverMetadata().userinfo_endpoint !== undefined;
    const info = has_info ? await oidc.fetchUserInfo(config, tokens.access_token, subject) : undefined;
    const values = (claim: string): string[] =>
      [tokens.claims()?.[claim], info?.[claim]].flat().filter((value) => typeof value === 'string');
    const login = (values(settings.name_claim)[0] || subject).slice(0, 64).toWellFormed();
    return { type: 'identity', subject, login, groups: values(settings.groups_claim), refresh_token };
  } catch (error) {
    return { type: 'failed', reason: reasonOf(error), refresh_token };
  }
}

export async function askOpenId(
  { settings, secret, ca }: Provider<OidcSettings>,
  question: Question,
): Promise<Answer> {
  if (question.type === 'password') throw new Error('the realm does not use passwords');
  const config = await oidc.discovery(new URL(settings.issuer), settings.client_id, {}, clientAuth(secret), {
    [oidc.customFetch]: outboundFetch(ca),
  });
  if (question.type === 'discover')
    return { type: 'endpoint', url: oidc.buildAuthorizationUrl(config, {}).href };
  try {
    if (question.type === 'renew') {
      const tokens = await oidc.refreshTokenGrant(config, question.refresh_token ?? '');
      return await identify(config, settings, tokens, tokens.claims()?.sub ?? question.subject);
    }
    const tokens = await oidc.authorizationCodeGrant(config, new URL(question.url), {
      pkceCodeVerifier: question.verifier,
      expectedState: question.state,
      expectedNonce: question.nonce,
    });
    return await identify(config, settings, tokens, tokens.claims()!.sub);
  } catch (error) {
    const is_invalid = error instanceof oidc.ResponseBodyError && error.error === 'invalid_grant';
    if (is_invalid || error instanceof oidc.AuthorizationResponseError)
      return { type: 'refused', reason: reasonOf(error) };
    throw error;
  }
}
