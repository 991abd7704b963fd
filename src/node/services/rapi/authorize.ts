/**
 * Authenticates a request to the remote API. The caller is the bearer of a token, the owner of a login
 * session, a user of the users file (a local file of names and passwords, as in Ganeti), or anonymous.
 */

import type { IncomingMessage } from 'node:http';
import { isDeepStrictEqual } from 'node:util';
import type { StateView } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { ApiToken } from '../../../config/model.ts';
import type { Roles } from '../../../config/projects/roles.ts';
import { because } from '../../../errors/error-info.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Bearer } from '../../base/api/bearer.ts';
import { HttpError } from '../../base/api/http-error.ts';
import type { Reading } from '../access/account-deps.ts';
import { verifyBasic } from '../access/basic-auth.ts';
import { type Caller, callerOf } from '../access/caller.ts';
import type { Login, Sessions } from '../access/sessions.ts';
import { markJobs, tokenGuard } from '../access/token-guard.ts';
import { bearerOf, needToken } from '../access/tokens.ts';
import { identify, mayAccess, type RouteAccess, rightsOf, type User } from '../access/users.ts';
import { refuseForgery, sessionSecretOf } from './browser-guards.ts';
import type { ClusterApi } from './cluster-api.ts';
import { maySeeSecrets } from './redacted-methods.ts';

export interface AuthorizeDeps {
  readonly env: Pick<Env, 'wall_s'>;
  readonly cluster: ClusterApi;
  users(): Promise<ReadonlyMap<string, User>>;
  /**
   * Returns the state with everything that was committed before the call. That needs the leader, so a node
   * that is cut off accepts no token on the routes that use this function.
   */
  state(): Promise<StateView>;
  /** This node's own option. Either it or the cluster's parameter is enough to refuse anonymous clients. */
  readonly require_authentication: boolean;
  /** If this is undefined, nobody can log in, and no route falls back to the local copy of the state. */
  readonly sessions?: Sessions;
}

export interface Client {
  /** Null if the request has no credentials. */
  readonly caller: Caller | null;
  /** Identifies the caller in the agent's log and in request IDs. */
  readonly name: string | null;
  /** The cluster API, restricted to what this caller may do. */
  readonly cluster: ClusterApi;
  /**
   * How outdated the copy of the state may be against which the credentials were checked, in milliseconds.
   * Null if it is not known to be outdated. See {@link Reading}.
   */
  readonly stale_ms: number | null;
  /**
   * Checks the credentials again, against the local copy of the state.
   * @throws HttpError 401 if they are no longer valid, or 503 if the caller's rights have changed.
   */
  recheck(): void;
}

const nobody = (cluster: ClusterApi): Client => ({
  caller: null,
  name: null,
  cluster,
  stale_ms: null,
  recheck: () => undefined,
});

/**
 * Looks up credentials. If that fails on a copy of the state that may be out of date, the error is 503,
 * because the credentials may still be valid.
 */
function believe<T>({ stale_ms }: Reading, find: () => T): T {
  try {
    return find();
  } catch (error) {
    if (stale_ms === null) throw error;
    throw new HttpError(503, 'The cluster has no leader, and this node cannot confirm the credentials', {
      info: because('no-quorum'),
    });
  }
}

async function ofToken(deps: AuthorizeDeps, route: RouteAccess, text: string): Promise<Client> {
  const reading =
    route.stale_ok && deps.sessions
      ? await deps.sessions.deps.read(true)
      : { state: await deps.state(), stale_ms: null };
  const { state, stale_ms } = reading;
  const find = (): ApiToken => needToken(state, text, deps.env.wall_s());
  const { name, uuid, rights, project, role } = believe(reading, find);
  const roles: Roles = new Map(project && role ? [[project, role]] : []);
  const bearer = (): Bearer => ({ state, token: find(), roles });
  return {
    caller: { kind: 'token', name, rights, roles, login: null },
    name: `token ${name} ${uuid}`,
    cluster: deps.cluster.behind(tokenGuard(bearer)),
    stale_ms,
    recheck: bearer,
  };
}

function ofFileUser(deps: AuthorizeDeps, route: RouteAccess, user: User, login: Caller['login']): Client {
  const { name } = user;
  if (!route.own_account && !mayAccess(user, route.access))
    throw new HttpError(403, 'Forbidden', { user: `file ${name}` });
  const caller: Caller = { kind: 'file', name, rights: rightsOf(user), login };
  return { ...nobody(deps.cluster.behind(markJobs(name))), caller, name };
}

async function ofSession(deps: AuthorizeDeps, route: RouteAccess, secret: string): Promise<Client> {
  const { sessions } = deps;
  if (!sessions) throw new HttpError(401, 'Unauthorized');
  const reading = await sessions.read(secret, route.stale_ok === true);
  const { state, stale_ms } = reading;
  const file_users = await deps.users();
  function find(): Login {
    const found = sessions?.find(secret, state, file_users);
    if (!found) throw new HttpError(401, 'Unauthorized: the session has ended');
    return found;
  }
  const login = believe(reading, find);
  if (login.file_user) return { ...ofFileUser(deps, route, login.file_user, login), stale_ms, recheck: find };
  const { name, uuid, rights, roles } = login.user;
  const { owner } = login.session;
  function bearer(): Bearer {
    const { user } = find();
    if (!isDeepStrictEqual([user?.rights, user?.roles], [rights, roles]))
      throw new HttpError(503, `The rights of ${name} have changed: try again`);
    return { state, token: { name, uuid, rights, ...(owner && { owner }) }, is_user: true, roles };
  }
  return {
    caller: callerOf(login),
    name: `user ${name} ${uuid}`,
    cluster: deps.cluster.behind(tokenGuard(bearer)),
    stale_ms,
    recheck: bearer,
  };
}

function anonymous(deps: AuthorizeDeps, route: RouteAccess): Client {
  function recheck(): void {
    const cluster = deps.sessions?.deps.state.get('cluster', cluster_key);
    if (route.access !== 'any' || deps.require_authentication || cluster?.require_authentication)
      throw new HttpError(401, 'Unauthorized');
  }
  recheck();
  // Check again after each call. The call's read brings the local copy of the state up to date, and only then
  // may the node learn that authentication is required.
  return {
    ...nobody(deps.cluster.behind((_method, params, pass) => pass(params).finally(recheck))),
    recheck,
  };
}

async function ofBasic(
  deps: AuthorizeDeps,
  route: RouteAccess,
  header: string,
  address: string,
): Promise<Client> {
  const accounts = deps.sessions?.deps;
  const user = accounts ? await verifyBasic(accounts, header, address) : identify(await deps.users(), header);
  if (!user) throw new HttpError(401, 'Unauthorized');
  const recheck = (): void => {
    if (accounts?.state.get('users', user.name)) throw new HttpError(401, 'Unauthorized');
  };
  return { ...ofFileUser(deps, route, user, null), recheck };
}

async function clientOf(deps: AuthorizeDeps, route: RouteAccess, request: IncomingMessage): Promise<Client> {
  if (route.login || route.before_login) return nobody(deps.cluster);
  const header = request.headers.authorization;
  const token = bearerOf(header);
  if (token !== null) return ofToken(deps, route, token);
  // The cookie comes first, because a browser may also send a password that it remembers.
  const secret = sessionSecretOf(request);
  if (secret !== null) {
    refuseForgery(request, secret);
    return ofSession(deps, route, secret);
  }
  if (header === undefined) return anonymous(deps, route);
  return ofBasic(deps, route, header, request.socket.remoteAddress ?? '');
}

/**
 * Authenticates the request for a route, and returns the client with a cluster API that is restricted to its
 * rights.
 * @throws HttpError 401, 403, 429 or 503.
 */
export async function authorize(
  deps: AuthorizeDeps,
  route: RouteAccess,
  request: IncomingMessage,
): Promise<Client> {
  const client = await clientOf(deps, route, request);
  return maySeeSecrets(client.caller?.rights ?? [])
    ? client
    : { ...client, cluster: client.cluster.redacted() };
}
