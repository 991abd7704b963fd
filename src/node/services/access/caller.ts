/** The authenticated caller of a request, as the routes see it. */

import type { Roles } from '../../../config/projects/roles.ts';
import type { Login } from './sessions.ts';
import { rightsOf } from './users.ts';

export interface Caller {
  readonly kind: 'token' | 'user' | 'file';
  readonly name: string;
  readonly rights: readonly string[];
  readonly roles?: Roles;
  /** The login session, or null unless the session cookie authenticated the request. */
  readonly login: Login | null;
}

export function callerOf(login: Login): Caller {
  const name = login.session.user;
  return login.user
    ? { kind: 'user', name, rights: login.user.rights, roles: login.user.roles, login }
    : { kind: 'file', name, rights: rightsOf(login.file_user), login };
}
