/** `/skein/v1/session`: logging in and out, and what users may change in their own account. */

import * as z from 'zod';
import type { User } from '../../../../config/access/user-schemas.ts';
import { cluster_key } from '../../../../config/keys.ts';
import { role } from '../../../../config/projects/project-schemas.ts';
import { hasReason } from '../../../../errors/error-info.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { type Caller, callerOf } from '../../access/caller.ts';
import { verify } from '../../access/credentials.ts';
import { hashPassword, max_password_chars } from '../../access/passwords.ts';
import { type Account, csrfTokenOf, isDenied, type Login, type Sessions } from '../../access/sessions.ts';
import { confirmTotp, offerTotp } from '../../access/totp.ts';
import { beginLogin, finishLogin, flow_lifetime_s } from '../../sign-on/code-flow.ts';
import { cookieHeader, cookieOf, sessionCookie, sign_on_cookie } from '../browser-guards.ts';
import type { RapiRequest } from '../request.ts';
import type { Resource } from '../resource.ts';
import { typedRoute } from '../typed-route.ts';

const session_path = '/skein/v1/session';

const password = z.string().max(max_password_chars);
const code = z.string().max(16).nullish();
const realm_name = z.string().max(63);
const session_answer = z.object({
  name: z.string(),
  kind: z.enum(['user', 'file', 'token']),
  rights: z.array(z.string()).readonly(),
  projects: z.array(z.object({ name: z.string(), role })),
  csrf_token: z.string().nullable(),
  cluster_name: z.string(),
  feature_level: z.number(),
  totp: z.boolean(),
  expires: z.number().nullable(),
  stale_ms: z.number().nullable(),
  overview_only: z.boolean(),
  realm: z.string().optional(),
});
const offer_answer = z.object({ secret: z.string(), uri: z.string(), qr: z.array(z.array(z.boolean())) });

function sessionsOf({ sessions }: RapiRequest['access']): Sessions {
  if (!sessions) throw new HttpError(501, 'This server has no sessions');
  return sessions;
}

function describe(
  { deps: { state } }: Sessions,
  { kind, name, rights, roles, login }: Caller,
  stale_ms: number | null,
): z.infer<typeof session_answer> {
  return {
    name,
    kind,
    rights,
    stale_ms,
    projects: [...(roles ?? [])].map(([name, role]) => ({ name, role })),
    csrf_token: login && csrfTokenOf(login.secret),
    cluster_name: state.get('cluster', cluster_key)?.cluster_name ?? '',
    feature_level: state.get('cluster', cluster_key)?.feature_level ?? 1,
    totp: Boolean(login?.user?.totp),
    expires: login?.session.expires ?? null,
    overview_only: login?.pending ?? false,
    ...(login?.user?.realm && { realm: login.user.realm }),
  };
}

function startSession(
  access: RapiRequest['access'],
  login: Login,
  stale_ms: number | null,
): z.infer<typeof session_answer> {
  access.setHeader('set-cookie', sessionCookie(login.secret));
  access.noteLogin?.({ user: login.session.user });
  return describe(sessionsOf(access), callerOf(login), stale_ms);
}

function ownUser({ access }: RapiRequest): Account {
  const user = access.caller?.login?.user;
  if (!user || user.realm)
    throw new HttpError(403, 'Forbidden: only a user created with skein user add can do this');
  return user;
}

/**
 * Changes the caller's account after checking the password again, because a session alone must not be enough
 * to take over the account.
 * @param given The credentials. If it has a `code`, a user who has TOTP must also pass that check.
 */
async function changeAccount(
  request: RapiRequest,
  given: { readonly password: string; readonly code?: string },
  makeChanges: () => Promise<Partial<Pick<User, 'password_hash' | 'totp'>>>,
): Promise<null> {
  const { deps } = sessionsOf(request.access);
  const { name } = ownUser(request);
  const credentials = { name, code: '', address: request.access.address, ...given };
  try {
    const { proof } = await verify(
      deps,
      { state: deps.state, stale_ms: null },
      credentials,
      given.code !== undefined,
    );
    if (!proof) throw new HttpError(403, `Forbidden: user ${name} was removed`);
    const changes = await makeChanges();
    await deps.propose({ type: 'user-set', time: deps.env.wall_s(), name, changes, proof });
    deps.env.log('info', 'user changed their account', { user: name, changed: Object.keys(changes) });
    return null;
  } catch (error) {
    // Wrong credentials become a 403 here, because a 401 would tell the client that its session has ended.
    const is_wrong = isDenied(error) || (error instanceof HttpError && error.status === 401);
    throw is_wrong
      ? new HttpError(403, hasReason(error, 'wrong-password') ? 'Wrong password' : (error as Error).message)
      : error;
  }
}

const route: typeof typedRoute = (...args) => ({ ...typedRoute(...args), own_account: true });

export const session_resources: readonly Resource[] = [
  {
    ...route(
      `POST ${session_path}`,
      'Logs in and sets the session cookie',
      {
        body: z.object({
          name: z.string().min(1).max(255),
          password,
          code,
          realm: realm_name.optional().describe('An LDAP realm'),
        }),
        result: session_answer,
      },
      async ({ access }, body) => {
        const sessions = sessionsOf(access);
        if (body.realm) {
          const realm = await sessions.realms.find(body.realm, 'ldap');
          const question = { type: 'password', login: body.name, password: body.password } as const;
          return startSession(access, await sessions.logInToRealm(realm, question, access.address), null);
        }
        const { login, stale_ms } = await sessions.logIn({
          ...body,
          code: body.code ?? '',
          address: access.address,
        });
        return startSession(access, login, stale_ms);
      },
    ),
    login: true,
  },
  {
    ...route(
      `GET ${session_path}/realms`,
      'Lists the realms that the login page offers',
      { result: z.array(z.object({ name: z.string(), type: z.enum(['oidc', 'ldap']) })) },
      async ({ access }) =>
        sessionsOf(access)
          .deps.state.list('realms')
          .map(({ name, settings: { type } }) => ({ name, type })),
    ),
    before_login: true,
  },
  {
    ...route(
      `POST ${session_path}/oidc/begin`,
      'Begins an OpenID Connect login: sets a cookie, and returns the login page of the provider',
      {
        body: z.object({
          realm: realm_name,
          command_line_origin: z
            .url({ protocol: /^https$/ })
            .max(300)
            .optional()
            .describe('The `skein` command gives the address of the web interface here'),
        }),
        result: z.object({ url: z.string() }),
      },
      async ({ access }, { realm, command_line_origin }) => {
        // The `Origin` header can be trusted here, because the server has already refused a request whose
        // `Origin` is not its own.
        const origin = command_line_origin ?? access.headers?.origin;
        if (!origin) throw new HttpError(400, 'The Origin header is missing');
        const { url, sealed } = await beginLogin(
          sessionsOf(access),
          realm,
          origin,
          command_line_origin && 'cli.',
        );
        access.setHeader('set-cookie', cookieHeader(sign_on_cookie, sealed, flow_lifetime_s));
        return { url };
      },
    ),
    before_login: true,
  },
  {
    ...route(
      `POST ${session_path}/oidc/finish`,
      'Finishes an OpenID Connect login with the query string from the provider, and sets the session cookie',
      { body: z.object({ query: z.string().max(16_384) }), result: session_answer },
      async ({ access }, { query }) => {
        const sealed = cookieOf(access.headers ?? {}, sign_on_cookie) ?? '';
        return startSession(
          access,
          await finishLogin(sessionsOf(access), sealed, query, access.address),
          null,
        );
      },
    ),
    login: true,
  },
  {
    ...route(
      `GET ${session_path}`,
      'Returns the name, the rights and the projects of the caller, and the CSRF token of the session',
      { result: session_answer },
      async ({ access, stale_ms }) => describe(sessionsOf(access), access.caller!, stale_ms),
    ),
    stale_ok: true,
  },
  {
    ...route(`DELETE ${session_path}`, 'Logs out', {}, async ({ access }) => {
      const login = access.caller?.login;
      if (!login) throw new HttpError(403, 'Forbidden: the request has no session');
      // Clear the cookie first, so that the browser forgets the session even if there is no leader to end it.
      access.setHeader('set-cookie', sessionCookie(null));
      await sessionsOf(access).logOut(login);
      return null;
    }),
    stale_ok: true,
  },
  route(
    `PUT ${session_path}/password`,
    'Changes the password of the caller, and ends all of their sessions',
    { body: z.object({ password, new_password: password }) },
    (request, body) =>
      changeAccount(request, { password: body.password }, async () => ({
        password_hash: await hashPassword(body.new_password),
      })),
  ),
  route(
    `POST ${session_path}/totp`,
    'Returns a new TOTP secret with its QR code, and stores nothing',
    { result: offer_answer },
    async (request) => {
      const { deps } = sessionsOf(request.access);
      return offerTotp(ownUser(request).name, deps.state, deps.env);
    },
  ),
  route(
    `PUT ${session_path}/totp`,
    'Enables TOTP for the caller, with a secret and a code that belongs to it',
    { body: z.object({ password, secret: z.string().max(64), code }) },
    async (request, body) => {
      if (ownUser(request).totp) throw new HttpError(400, 'TOTP is already enabled: disable it first');
      const { deps } = sessionsOf(request.access);
      return changeAccount(request, { password: body.password, code: '' }, async () => ({
        totp: await confirmTotp(deps, body.secret, body.code ?? ''),
      }));
    },
  ),
  route(
    `DELETE ${session_path}/totp`,
    'Disables TOTP for the caller',
    { body: z.object({ password, code }) },
    (request, body) =>
      changeAccount(request, { password: body.password, code: body.code ?? '' }, async () => ({
        totp: null,
      })),
  ),
];
