/** Reads the claims of an OpenID Connect ID token or UserInfo response. This module does no I/O. */

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * Returns the claim at a path, in which a dot selects a nested claim. A claim's name may itself contain dots,
 * as URLs do, so the whole path is tried as a name first.
 */
export function claimAt(claims: unknown, path: string): unknown {
  if (!isObject(claims)) return undefined;
  if (Object.hasOwn(claims, path)) return claims[path];
  return Object.keys(claims)
    .filter((key) => path.startsWith(`${key}.`))
    .map((key) => claimAt(claims[key], path.slice(key.length + 1)))
    .find((value) => value !== undefined);
}

export const stringsOf = (claim: unknown): readonly string[] =>
  [claim].flat().filter((value) => typeof value === 'string');

/**
 * Returns the groups in a claim. Zitadel sends its roles as the keys of an object. A key whose value is
 * neither true nor an object is not a membership.
 */
export function groupsOf(claim: unknown): readonly string[] {
  if (!isObject(claim)) return stringsOf(claim);
  return Object.keys(claim).filter((key) => claim[key] === true || isObject(claim[key]));
}

const secret_claim = /token|secret|password|_hash$|^(nonce|sid|jti|session_state|_claim_sources)$/i;

export function shownClaims(claims: object | undefined): string {
  if (claims === undefined) return 'none';
  return JSON.stringify(claims, (key, value) => (secret_claim.test(key) ? '(hidden)' : value));
}
