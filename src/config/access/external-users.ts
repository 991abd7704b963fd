/**
 * Computes the name and the rights of a user who logs in through a realm (an LDAP directory or an OpenID
 * Connect provider). Neither is stored.
 */
import { clock_tolerance_s } from '../lifetimes/lifetime.ts';
import type { ExternalUser, Realm } from './realm-schemas.ts';

interface Realms {
  get(table: 'realms', name: string): Realm | undefined;
}

/** Returns the rights that the realm grants to the user's groups. No other code maps groups to rights. */
export function externalRights(
  state: Realms,
  user: Pick<ExternalUser, 'realm' | 'groups'>,
): readonly string[] {
  const grants = state.get('realms', user.realm)?.grants ?? [];
  return [...new Set(grants.flatMap(({ group, rights }) => (user.groups.includes(group) ? rights : [])))];
}

/**
 * Whether the provider has confirmed the user recently enough. The user's sessions and tokens work only while
 * this is true.
 */
export function isConfirmed(state: Realms, { realm, confirmed_at }: ExternalUser, wall_s: number): boolean {
  const valid_s = state.get('realms', realm)?.valid_s;
  if (confirmed_at === null || valid_s === undefined) return false;
  return wall_s >= confirmed_at - clock_tolerance_s && wall_s < confirmed_at + valid_s;
}

/**
 * Returns the user's name in the form `REALM:LOGIN:ID_PREFIX`. It cannot collide with the name of a local
 * user or of an entry in the users file, because those cannot contain a colon. The ID prefix distinguishes
 * users who have the same login.
 */
export function externalName({ realm, login, shown_login, id }: ExternalUser): string {
  // A directory accepts several spellings of one login, so the login is normalized.
  const name = login.normalize('NFKC').trim().toLowerCase();
  return `${realm}:${shown_login ?? name.replace(/[^\w.@-]/g, '_').slice(0, 64)}:${id.slice(0, 8)}`;
}

/**
 * Returns the form in which a distinguished name (DN) is stored. Every node computes it when it applies a
 * command, so this algorithm must never change. `dnKey` recognizes more equivalent spellings.
 */
export function canonicalDn(dn: string): string {
  return dn.replace(/[A-Z]/g, (letter) => letter.toLowerCase()).replace(/(?<!\\), +/g, ',');
}

export function canonicalGroup({ settings }: Realm, group: string): string {
  return settings.type === 'ldap' ? canonicalDn(group) : group;
}
