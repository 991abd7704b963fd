/**
 * Pure functions that parse Ganeti's users file, identify the user of a request, and check that user's
 * access. Each line of the file has the form `NAME PASSWORD [read,write]`.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { undecodable } from '../../../text/decode.ts';

export const realm = 'Ganeti Remote API';

/**
 * The access level that a route requires. `any` also admits anonymous requests. `read` admits users who have
 * `read` or `write`.
 */
export type Access = 'any' | 'read' | 'write';

/** Who may use a route. */
export interface RouteAccess {
  readonly access: Access;
  /**
   * If set, the route also works without a leader, and credentials are then checked against this node's
   * possibly outdated copy of the state. It is for routes that must work during an outage, such as the
   * metrics and the health report.
   */
  readonly stale_ok?: true;
  /** The route concerns only the caller's own account, so it needs credentials but no right. */
  readonly own_account?: true;
  /** The request's body has the credentials, so the route needs no other authentication. */
  readonly login?: true;
  /** The login page uses the route, so it needs no credentials. */
  readonly before_login?: true;
}

export interface User {
  readonly name: string;
  /** Whether `secret` is the password itself, or the hash that followed `{ha1}` in the file. */
  readonly scheme: 'cleartext' | 'ha1';
  readonly secret: string;
  readonly rights: ReadonlySet<string>;
}

export interface Users {
  readonly users: ReadonlyMap<string, User>;
  /**
   * One message for each invalid line, with the line number and what was expected. Such a line lets nobody
   * in. The messages never contain a password.
   */
  readonly problems: readonly string[];
}

export function parseUsers(text: string): Users {
  const users = new Map<string, User>();
  const problems: string[] = [];
  for (const [at, line] of text.split('\n').entries()) {
    const [name = '', password, ...options] = line.trim().split(/\s+/);
    if (name === '' || name.startsWith('#')) continue;
    const user = parseUser(name, password, options.join(' '));
    if (typeof user === 'string') {
      // The message quotes nothing, because any word of a malformed line may be the password, even the first.
      problems.push(`line ${at + 1}: expected ${user}`);
      users.delete(name);
    } else users.set(name, user);
  }
  return { users, problems };
}

/** Returns the user, or a string that says what was expected if the line is invalid. */
function parseUser(name: string, password: string | undefined, options: string): User | string {
  // Basic authentication ends the name at the first colon, so such a user could never log in.
  if (password === undefined || name.includes(':')) return 'NAME PASSWORD [read,write], separated by spaces';
  if (`${name}${password}`.includes(undecodable)) return 'UTF-8 text';
  const [, braced = 'cleartext', secret = ''] = /^(?:\{([^}]*)\})?([^{].*)$/.exec(password) ?? [];
  const scheme = braced.toLowerCase();
  if ((scheme !== 'cleartext' && scheme !== 'ha1') || secret === '')
    return 'a password, {cleartext}PASSWORD or {ha1}HASH';
  if (scheme === 'ha1' && !/^[0-9a-f]{32}$/i.test(secret))
    return `32 hex digits after {ha1}: the MD5 of NAME:${realm}:PASSWORD`;
  const rights = options.split(',').map((right) => right.trim());
  if (rights.some((right) => !['read', 'write', ''].includes(right))) return 'read, write or both';
  return { name, scheme, secret, rights: new Set(rights) };
}

/**
 * A dummy user to compare with if the name is unknown, so that the response time does not reveal which users
 * exist.
 */
const nobody: User = { name: '', scheme: 'cleartext', secret: '', rights: new Set() };

const sha256 = (text: string) => createHash('sha256').update(text).digest();

/** Returns null unless this `Authorization` header is one of Basic authentication. */
export function basicCredentials(
  header: string,
): { readonly name: string; readonly password: string } | null {
  const [, encoded] = /^basic +([A-Za-z0-9+/=]+)$/i.exec(header.trim()) ?? [];
  if (encoded === undefined) return null;
  const given = Buffer.from(encoded, 'base64').toString('utf8');
  const colon = given.indexOf(':');
  if (colon < 0) return null;
  return { name: given.slice(0, colon), password: given.slice(colon + 1) };
}

/**
 * Returns the user that an `Authorization` header authenticates, or null if the credentials match no user.
 */
export function identify(users: ReadonlyMap<string, User>, header: string): User | null {
  const given = basicCredentials(header);
  return given && identifyByPassword(users, given.name, given.password);
}

const ha1 = (name: string, password: string) =>
  createHash('md5').update(`${name}:${realm}:${password}`).digest('hex');

/**
 * Returns the user's HA1 hash. It is the same whether the file has the password in clear text or as a hash.
 */
export function ha1Of({ name, scheme, secret }: User): string {
  return scheme === 'ha1' ? secret.toLowerCase() : ha1(name, secret);
}

/** Returns null unless the file has this user with this password. */
export function identifyByPassword(
  users: ReadonlyMap<string, User>,
  name: string,
  password: string,
): User | null {
  const user = users.get(name) ?? nobody;
  const [shown, expected] =
    user.scheme === 'ha1' ? [ha1(user.name, password), ha1Of(user)] : [password, user.secret];
  return timingSafeEqual(sha256(shown), sha256(expected)) && user !== nobody ? user : null;
}

/** Returns the token rights that correspond to the rights of a user of the file. */
export function rightsOf({ rights }: User): readonly string[] {
  if (rights.has('write')) return ['*:*'];
  return rights.has('read') ? ['*:read'] : [];
}

export function mayAccess(user: User, access: Access): boolean {
  return access === 'any' || user.rights.has('write') || (access === 'read' && user.rights.has('read'));
}
