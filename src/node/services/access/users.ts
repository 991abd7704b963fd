/**
 * Ganeti's file of users: `NAME PASSWORD [read,write]` a line. Who a request is from, and whether it may.
 * Pure.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { undecodable } from '../../../text/decode.ts';

export const realm = 'Ganeti Remote API';

/** `any`: also who gives no name. `read`: who may read or write. */
export type Access = 'any' | 'read' | 'write';

/** Who may use a route. */
export interface RouteAccess {
  readonly access: Access;
  /**
   * Without a leader, credentials are checked against the local replica. Only for metrics and the read-only
   * overview.
   */
  readonly stale_ok?: true;
  /** It concerns only the caller's own account, so it needs credentials but no right. */
  readonly own_account?: true;
  /** Its body holds the credentials, so it needs no others. */
  readonly login?: true;
  /** The login page uses it, so it needs no credentials. */
  readonly before_login?: true;
}

export interface User {
  readonly name: string;
  /** Of a password as it is, or of what `{ha1}` was followed by. */
  readonly scheme: 'cleartext' | 'ha1';
  readonly secret: string;
  readonly rights: ReadonlySet<string>;
}

export interface Users {
  readonly users: ReadonlyMap<string, User>;
  /**
   * Of each line that means nothing, and lets nobody in: which it is and what was expected; never its
   * password.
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
      // Any word of a malformed line may be the password, the first one too.
      problems.push(`line ${at + 1}: expected ${user}`);
      users.delete(name);
    } else users.set(name, user);
  }
  return { users, problems };
}

/** What was expected instead, when it is a text. */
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

/** Compared with when there is no such user, so that the time of an answer does not tell who there is. */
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

/** Who an `Authorization` header proves to be; null: nobody that is known. */
export function identify(users: ReadonlyMap<string, User>, header: string): User | null {
  const given = basicCredentials(header);
  return given && identifyByPassword(users, given.name, given.password);
}

const ha1 = (name: string, password: string) =>
  createHash('md5').update(`${name}:${realm}:${password}`).digest('hex');

/** The same for both ways of writing a password in the file. */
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

/** The rights of a token that correspond to the user's. */
export function rightsOf({ rights }: User): readonly string[] {
  if (rights.has('write')) return ['*:*'];
  return rights.has('read') ? ['*:read'] : [];
}

export function mayAccess(user: User, access: Access): boolean {
  return access === 'any' || user.rights.has('write') || (access === 'read' && user.rights.has('read'));
}
