/**
 * Manages login sessions. They are stored in the replicated state, so every node knows them.
 *
 * A session cannot be stored while there is no leader. It is then kept in this node's memory, and is valid
 * only for requests that accept the local copy of the state. It is stored once there is a leader again.
 */

import { createHash } from 'node:crypto';
import { externalName, externalRights, isConfirmed } from '../../../config/access/external-users.ts';
import { externalRoles, localRoles } from '../../../config/access/member-roles.ts';
import type { Realm } from '../../../config/access/realm-schemas.ts';
import type { LoginProof, Session, User } from '../../../config/access/user-schemas.ts';
import type { StateView } from '../../../config/api.ts';
import { clock_tolerance_s, isValidNow } from '../../../config/lifetimes/lifetime.ts';
import type { Roles } from '../../../config/projects/roles.ts';
import type { Question } from '../../../drivers/sign-on/types.ts';
import { because } from '../../../errors/error-info.ts';
import { HttpError } from '../../base/api/http-error.ts';
import { versionOf } from '../sign-on/identities.ts';
import { RealmLogins } from '../sign-on/realm-logins.ts';
import type { AccountDeps, Reading } from './account-deps.ts';
import { type Credentials, codeNeeded, verify } from './credentials.ts';
import { type User as FileUser, ha1Of } from './users.ts';

export const session_lifetime_s = 12 * 3600;
const secret_bytes = 32;
const max_pending = 200;

/** A local user, or a user of a realm (an LDAP or OpenID Connect login source). */
export interface Account extends Omit<User, 'password_hash'> {
  readonly realm?: string;
  readonly roles: Roles;
}

/**
 * A valid session with its user. `pending` means that it was created without a leader, and is not stored yet.
 */
export type Login = { readonly secret: string; readonly session: Session; readonly pending: boolean } & (
  | { readonly user: Account; readonly file_user: null }
  | { readonly user: null; readonly file_user: FileUser }
);

interface NewSession {
  readonly session: Session;
  readonly proof: LoginProof | null;
}

const digest = (...parts: readonly string[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex');

const idOf = (secret: string): string => digest('session', secret);
/**
 * Returns the fingerprint of an entry of the users file (a local file of names and passwords, as in Ganeti).
 * It is stored with a session, so that the session ends when the entry changes. It is keyed with the
 * session's cookie, so that nobody can use the state to test guesses of the password.
 */
const entryOf = (secret: string, user: FileUser): string => digest('file', secret, ha1Of(user));
export const csrfTokenOf = (secret: string): string => digest('csrf', secret);

export const isDenied = (error: unknown): boolean => (error as { code?: string }).code === 'denied';

/**
 * Returns whether the session is valid at this time. A session that is not stored yet has no recorded
 * beginning, so its beginning is computed from its end.
 */
function isOpen(state: StateView, session: Session, wall_s: number): boolean {
  const has_begun = wall_s >= session.expires - session_lifetime_s - clock_tolerance_s;
  return has_begun && isValidNow(state, 'session', session, wall_s);
}

function localAccount(state: StateView, user: User): Account {
  return { ...user, roles: localRoles(state.list('projects'), user.name) };
}

function externalAccount(state: StateView, id: string, wall_s: number): Account | null {
  const user = state.get('external_users', id);
  if (!user || !isConfirmed(state, user, wall_s)) return null;
  return {
    name: externalName(user),
    uuid: id,
    rights: externalRights(state, user),
    roles: externalRoles(state.list('projects'), user),
    totp: null,
    realm: user.realm,
  };
}

/** In all methods, `secret` is the value of the session's cookie. */
export class Sessions {
  readonly deps: AccountDeps;
  readonly realms: RealmLogins;
  readonly #pending = new Map<string, NewSession>();

  constructor(deps: AccountDeps) {
    this.deps = deps;
    this.realms = new RealmLogins(deps);
  }

  /** Creates a session. Rejects as {@link verify} does. */
  async logIn(given: Credentials): Promise<{ readonly login: Login; readonly stale_ms: number | null }> {
    const { env } = this.deps;
    const reading = await this.deps.read(true);
    const user = reading.state.get('users', given.name);
    const { proof, file_user } = await verify(this.deps, reading, given);
    const secret = Buffer.from(env.secret(secret_bytes)).toString('hex');
    const session: Session = {
      id: idOf(secret),
      user: given.name,
      file_entry: file_user && entryOf(secret, file_user),
      expires: Math.floor(env.wall_s()) + session_lifetime_s,
    };
    if (reading.stale_ms !== null) {
      this.#pending.set(session.id, { session, proof });
      if (this.#pending.size > max_pending) this.#pending.delete(this.#pending.keys().next().value!);
    } else if (!(await this.#store({ session, proof })))
      throw proof?.totp_step
        ? codeNeeded('The code is wrong or was already used')
        : new HttpError(401, 'Wrong user name or password', { info: because('wrong-password') });
    env.log('info', 'user logged in', { user: given.name, address: given.address });
    const found = file_user
      ? { user: null, file_user }
      : { user: localAccount(reading.state, user!), file_user };
    const { stale_ms } = reading;
    return { login: { secret, session, pending: stale_ms !== null, ...found }, stale_ms };
  }

  /** Creates a session for a user of a realm. Rejects as {@link RealmLogins.verify} does. */
  async logInToRealm(realm: Realm, question: Question, address: string): Promise<Login> {
    const { env } = this.deps;
    const user = await this.realms.verify(realm, question, address);
    const secret = Buffer.from(env.secret(secret_bytes)).toString('hex');
    const time = env.wall_s();
    const session = { id: idOf(secret), expires: Math.floor(time) + session_lifetime_s };
    await this.deps
      .propose({ type: 'external-login', time, version: versionOf(realm), user, session })
      .catch((error: unknown) => {
        if (!isDenied(error)) throw error;
      });
    const login = this.find(secret, (await this.deps.read(false)).state, new Map());
    if (!login) throw new HttpError(503, `The realm ${realm.name} has changed during the login: try again`);
    env.log('info', 'user logged in', { user: login.session.user, address });
    return login;
  }

  async logOut({ session: { id }, pending }: Login): Promise<void> {
    this.#pending.delete(id);
    if (pending) return;
    await this.deps.propose({ type: 'session-remove', time: this.deps.env.wall_s(), id });
  }

  /**
   * Reads the state as {@link AccountDeps.read} does. If this session was created without a leader and there
   * is one now, it is stored first.
   */
  async read(secret: string, stale_ok: boolean): Promise<Reading> {
    const reading = await this.deps.read(stale_ok);
    const pending = this.#pending.get(idOf(secret));
    if (!pending || reading.stale_ms !== null) return reading;
    if (isOpen(reading.state, pending.session, this.deps.env.wall_s())) await this.#store(pending);
    this.#pending.delete(pending.session.id);
    return this.deps.read(stale_ok);
  }

  /** Returns null if there is no such session, or if it has ended. */
  find(secret: string, state: StateView, file_users: ReadonlyMap<string, FileUser>): Login | null {
    const stored = state.get('sessions', idOf(secret));
    const unstored = stored ? undefined : this.#pending.get(idOf(secret));
    const session = stored ?? unstored?.session;
    if (!session || !isOpen(state, session, this.deps.env.wall_s())) return null;
    const pending = unstored !== undefined;
    if (session.owner !== undefined) {
      const user = externalAccount(state, session.owner, this.deps.env.wall_s());
      return user && { secret, session, pending, user, file_user: null };
    }
    if (session.file_entry !== null) {
      const file_user = file_users.get(session.user);
      if (!file_user || entryOf(secret, file_user) !== session.file_entry) return null;
      return { secret, session, pending, user: null, file_user };
    }
    const user = state.get('users', session.user);
    if (!user || (unstored && unstored.proof?.password_hash !== user.password_hash)) return null;
    return { secret, session, pending, user: localAccount(state, user), file_user: null };
  }

  /** Stores the session in the replicated state. Resolves to false if the credentials are no longer valid. */
  async #store(made: NewSession): Promise<boolean> {
    try {
      await this.deps.propose({ type: 'session-add', time: this.deps.env.wall_s(), ...made });
      return true;
    } catch (error) {
      if (isDenied(error)) return false;
      throw error;
    }
  }
}
