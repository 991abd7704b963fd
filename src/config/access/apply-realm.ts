/**
 * The commands that change realms (LDAP directories and OpenID Connect providers) and their users. After each
 * command, no token has a right that its owner lacks.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkLevel, requireLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { checkRights } from './api-token.ts';
import { putSession } from './apply-user.ts';
import { canonicalGroup, externalName } from './external-users.ts';
import { dropGrants, enforceRights, mayLogIn } from './ownership.ts';
import {
  type ExternalUser,
  externalUser,
  groupName,
  max_groups,
  type Realm,
  realm,
  settingOfLevel5,
} from './realm-schemas.ts';
import { apiToken } from './token-schemas.ts';

function needRealm(draft: Draft, name: string): Realm {
  return draft.get('realms', name) ?? refuse('not-found', `there is no realm ${shown(name)}`);
}

const version = realm.pick({ uuid: true, revision: true });

function needUnchanged(draft: Draft, name: string, { uuid, revision }: z.infer<typeof version>): Realm {
  const found = needRealm(draft, name);
  if (found.uuid !== uuid || found.revision !== revision)
    refuse('denied', `realm ${name} has just changed; try again`);
  return found;
}

function checkSettings(draft: Draft, settings: Realm['settings']): void {
  const setting = settingOfLevel5(settings);
  if (setting) requireLevel(`a realm with ${setting}`, 5, draft.cluster().feature_level);
}

function checkUser(draft: Draft, { shown_login }: ExternalUser): void {
  if (shown_login !== undefined) checkLevel('a user name in any alphabet', draft.cluster().feature_level);
}

function usersOf(draft: Draft, name: string): readonly ExternalUser[] {
  return [...draft.values('external_users')].filter((user) => user.realm === name);
}

/**
 * Removes the users of realms who have neither a session nor a token. They need not be stored, because their
 * next login yields the same ID.
 */
function forgetIdleUsers(draft: Draft): void {
  const owners = new Set(
    [...draft.values('sessions'), ...draft.values('api_tokens')].map(({ owner }) => owner),
  );
  for (const { id } of [...draft.values('external_users')])
    if (!owners.has(id)) draft.delete('external_users', id);
}

function changeGrant(
  draft: Draft,
  given: { readonly name: string; readonly group: string },
  change: (rights: readonly string[]) => readonly string[],
): void {
  const found = needRealm(draft, given.name);
  const group = canonicalGroup(found, given.group);
  const rights = change(found.grants.find((grant) => grant.group === group)?.rights ?? []);
  const grants = found.grants.filter((grant) => grant.group !== group);
  if (rights.length > 0) grants.push({ group, rights });
  if (grants.length > max_groups || rights.length > limits.rights_per_token)
    refuse(
      'full',
      `a realm can have at most ${max_groups} groups with ${limits.rights_per_token} rights each`,
    );
  draft.put('realms', found.name, { ...found, grants });
  enforceRights(draft, usersOf(draft, found.name));
}

export const realm_commands = {
  'realm-add': command({
    level: 4,
    fields: { realm },
    apply(draft, { realm }): void {
      draft.cluster();
      checkSettings(draft, realm.settings);
      if (draft.get('realms', realm.name)) refuse('exists', `realm ${realm.name} already exists`);
      draft.checkLimit('realms');
      draft.put('realms', realm.name, { ...realm, grants: [] });
    },
  }),
  /**
   * Changes the settings of a realm. `realm.revision` must be the stored revision, so that a concurrent
   * change is detected.
   */
  'realm-set': command({
    level: 4,
    fields: { realm },
    apply(draft, { realm }): void {
      checkSettings(draft, realm.settings);
      const { grants, settings } = needUnchanged(draft, realm.name, realm);
      const issuerOf = (of: Realm['settings']) => (of.type === 'oidc' ? of.issuer : null);
      if (issuerOf(settings) !== issuerOf(realm.settings))
        refuse(
          'invalid',
          'the issuer identifies the users of a realm and cannot be changed; add another realm',
        );
      draft.put('realms', realm.name, { ...realm, revision: realm.revision + 1, grants });
    },
  }),
  'realm-remove': command({
    level: 4,
    fields: { name: is.name },
    apply(draft, { name, time }): void {
      needRealm(draft, name);
      draft.delete('realms', name);
      dropGrants(draft, time, (member) => member.startsWith(`group:${name}:`));
    },
  }),
  'realm-grant': command({
    level: 4,
    fields: { name: is.name, group: groupName, rights: apiToken.shape.rights },
    apply(draft, given): void {
      checkRights(given.rights, draft.cluster().feature_level);
      changeGrant(draft, given, (old) => [...new Set([...old, ...given.rights])]);
    },
  }),
  /** Revokes rights from a group. If `rights` is null, all rights of the group are revoked. */
  'realm-revoke': command({
    level: 4,
    fields: { name: is.name, group: groupName, rights: z.nullable(apiToken.shape.rights) },
    apply(draft, { name, group, rights }): void {
      changeGrant(draft, { name, group }, (old) => {
        if (old.length === 0) refuse('not-found', `the group ${shown(group)} has no rights in realm ${name}`);
        const missing = rights?.find((right) => !old.includes(right));
        if (missing !== undefined)
          refuse(
            'not-found',
            `the group ${shown(group)} was not granted ${shown(missing)}; it has ${old.join(' ')}`,
          );
        return rights ? old.filter((right) => !rights.includes(right)) : [];
      });
    },
  }),
  'external-login': command({
    level: 4,
    fields: { version, user: externalUser, session: z.strictObject({ id: is.secretHash, expires: is.time }) },
    apply(draft, { version, user, session, time }): void {
      checkUser(draft, user);
      needUnchanged(draft, user.realm, version);
      if (!mayLogIn(draft, user)) refuse('denied', 'none of the groups has rights');
      // Some providers issue a refresh token only at the first login.
      const refresh_token = user.refresh_token ?? draft.get('external_users', user.id)?.refresh_token ?? null;
      draft.put('external_users', user.id, { ...user, refresh_token });
      putSession(draft, { ...session, user: externalName(user), file_entry: null, owner: user.id }, time);
      enforceRights(draft, [user]);
      forgetIdleUsers(draft);
    },
  }),
  /**
   * Records the result of checking a user with the provider again. `replaces` is the user's `confirmed_at`
   * from before the check. If another login or check has changed that value meanwhile, the command has no
   * effect.
   */
  'external-check': command({
    level: 4,
    fields: { version, user: externalUser, replaces: z.nullable(is.time) },
    apply(draft, { version, user, replaces }): void {
      checkUser(draft, user);
      needUnchanged(draft, user.realm, version);
      if (draft.get('external_users', user.id)?.confirmed_at !== replaces) return;
      draft.put('external_users', user.id, user);
      enforceRights(draft, [user]);
    },
  }),
};
