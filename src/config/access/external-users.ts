/** The name and the rights of a user of a realm. Both are computed, never stored. */
import { clock_tolerance_s } from '../lifetimes/lifetime.ts';
import type { ExternalUser, Realm } from './realm-schemas.ts';

interface Realms {
  get(table: 'realms', name: string): Realm | undefined;
}

/** This is the only place where groups become rights. */
export function externalRights(
  state: Realms,
  user: Pick<ExternalUser, 'realm' | 'groups'>,
): readonly string[] {
  const grants = state.get('realms', user.realm)?.grants ?? [];
  return [...new Set(grants.flatMap(({ group, rights }) => (user.groups.includes(group) ? rights : [])))];
}

/** The user's sessions and tokens work only while this is true. */
export function isConfirmed(state: Realms, { realm, confirmed_at }: ExternalUser, wall_s: number): boolean {
  const valid_s = state.get('realms', realm)?.valid_s;
  if (confirmed_at === null || valid_s === undefined) return false;
  return wall_s >= confirmed_at - clock_tolerance_s && wall_s < confirmed_at + valid_s;
}

/**
 * No local user and no entry of the users file can contain a colon. The suffix tells subjects of the same
 * name apart.
 */
export function externalName({ realm, login, shown_login, id }: ExternalUser): string {
  // A directory accepts several spellings of one name.
  const name = login.normalize('NFKC').trim().toLowerCase();
  return `${realm}:${shown_login ?? name.replace(/[^\w.@-]/g, '_').slice(0, 64)}:${id.slice(0, 8)}`;
}

/**
 * The form in which a DN is stored. Replicas compute it, so it cannot change; `dnKey` knows more spellings.
 */
export function canonicalDn(dn: string): string {
  return dn.replace(/[A-Z]/g, (letter) => letter.toLowerCase()).replace(/(?<!\\), +/g, ',');
}

export function canonicalGroup({ settings }: Realm, group: string): string {
  return settings.type === 'ldap' ? canonicalDn(group) : group;
}
