/**
 * Converts between the realms (LDAP or OpenID Connect login sources) and users in the replicated state and
 * the types of the identity provider driver.
 */

import { hash } from 'node:crypto';
import { dnKey } from '../../../config/access/distinguished-names.ts';
import { canonicalGroup, externalRights } from '../../../config/access/external-users.ts';
import { externalRoles, groupsWithRoles } from '../../../config/access/member-roles.ts';
import {
  type ExternalUser,
  groupName,
  max_groups,
  type Realm,
} from '../../../config/access/realm-schemas.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Identity, Provider } from '../../../drivers/sign-on/types.ts';
import type { Member } from '../../base/member-types.ts';

export function providerOf({ unseal }: Pick<Member, 'unseal'>, { settings, secret, ca }: Realm): Provider {
  return { settings, ca, secret: secret === null ? '' : unseal(secret) };
}

export const versionOf = ({ uuid, revision }: Realm): Pick<Realm, 'uuid' | 'revision'> => ({
  uuid,
  revision,
});

/** Whether one of the groups has a right, or a role in a project. */
export function hasAccess(state: Member['state'], user: Pick<ExternalUser, 'realm' | 'groups'>): boolean {
  return externalRights(state, user).length > 0 || externalRoles(state.list('projects'), user).size > 0;
}

/**
 * Returns the group names in grants that denote the same LDAP groups as `groups`. The state machine compares
 * group names exactly, so the user must also get the spellings that the grants use.
 */
function grantedSpellings(
  state: Member['state'],
  realm: Realm,
  groups: readonly string[],
): readonly string[] {
  if (realm.settings.type !== 'ldap') return [];
  const keys = new Set(groups.map(dnKey));
  const granted = new Set([
    // Use the current realm, because a grant may have been added while the directory was being queried.
    ...(state.get('realms', realm.name) ?? realm).grants.map(({ group }) => group),
    ...state.list('projects').flatMap((project) => groupsWithRoles(project, realm.name)),
  ]);
  return [...granted].filter((group) => keys.has(dnKey(group)));
}

function shownLogin(state: Member['state'], login: string): Pick<ExternalUser, 'shown_login'> {
  if (!levelHas(state.get('cluster', 'cluster')?.feature_level ?? 0, 'a user name in any alphabet'))
    return {};
  const name = login.normalize('NFKC').trim().toLowerCase().slice(0, 64);
  const shown_login = name.replace(/[^\p{L}\p{M}\p{N}.@-]|\p{Default_Ignorable_Code_Point}/gu, '_');
  return /\P{ASCII}/u.test(shown_login) ? { shown_login } : {};
}

export async function userOf(
  { state, seal }: Pick<Member, 'state' | 'seal'>,
  realm: Realm,
  { subject, login, groups, refresh_token }: Identity,
  confirmed_at: number,
): Promise<ExternalUser> {
  const valid = [...groups, ...grantedSpellings(state, realm, groups)]
    .map((group) => canonicalGroup(realm, group))
    .filter((group) => groupName.safeParse(group).success);
  const granted = valid.filter((group) => hasAccess(state, { realm: realm.name, groups: [group] }));
  return {
    subject,
    login,
    confirmed_at,
    ...shownLogin(state, login),
    id: hash('sha256', JSON.stringify([realm.uuid, subject])),
    realm: realm.name,
    // If the user has too many groups, those with rights or roles are kept.
    groups: [...new Set([...granted, ...valid])].slice(0, max_groups),
    refresh_token: refresh_token ? await seal(refresh_token) : null,
  };
}
