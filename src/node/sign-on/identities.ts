/** Converts between the state and what the driver of identity providers uses. */
import { hash } from 'node:crypto';
import { canonicalGroup, externalRights } from '../../config/access/external-users.ts';
import { externalRoles } from '../../config/access/member-roles.ts';
import { type ExternalUser, groupName, max_groups, type Realm } from '../../config/access/realm-schemas.ts';
import type { Identity, Provider } from '../../drivers/sign-on/types.ts';
import type { Member } from '../member-types.ts';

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

export async function userOf(
  { state, seal }: Pick<Member, 'state' | 'seal'>,
  realm: Realm,
  { subject, login, groups, refresh_token }: Identity,
  confirmed_at: number,
): Promise<ExternalUser> {
  const valid = groups
    .map((group) => canonicalGroup(realm, group))
    .filter((group) => groupName.safeParse(group).success);
  const granted = valid.filter((group) => hasAccess(state, { realm: realm.name, groups: [group] }));
  return {
    ...{ subject, login, confirmed_at },
    id: hash('sha256', JSON.stringify([realm.uuid, subject])),
    realm: realm.name,
    // If there are too many, those with rights or roles are kept.
    groups: [...new Set([...granted, ...valid])].slice(0, max_groups),
    refresh_token: refresh_token ? await seal(refresh_token) : null,
  };
}
