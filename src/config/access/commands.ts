/**
 * Collects the commands on tokens, users, sessions and realms (LDAP or OpenID Connect login sources). Also
 * defines which of these objects prevent lowering the feature level (the version of the replicated state),
 * and which data is dropped when the level is lowered.
 */

import { levelHas } from '../levels.ts';
import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { namesConsole } from './api-token.ts';
import { realm_commands } from './apply-realm.ts';
import { token_commands } from './apply-token.ts';
import { user_commands } from './apply-user.ts';
import { settingOfLevel5 } from './realm-schemas.ts';

export const commands = mergeUnique([token_commands, user_commands, realm_commands]);

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  for (const { name, settings } of draft.values('realms')) {
    const setting = settingOfLevel5(settings);
    if (level < 5 && setting) yield [5, `realms with ${setting}; change realm ${name} first`];
  }
  for (const { rights } of draft.values('users'))
    if (level < 4 && rights.length === 0) yield [4, 'users without rights; remove them first'];
  for (const { rights } of draft.values('api_tokens'))
    if (level < 3 && namesConsole(rights))
      yield [3, 'API tokens with the right instance:console; change them first'];
}

export function forgetAbove(draft: Draft, level: number): void {
  for (const { shown_login, ...user } of [...draft.values('external_users')])
    if (shown_login !== undefined && !levelHas(level, 'a user name in any alphabet'))
      draft.put('external_users', user.id, user);
  for (const { id, replaces } of [...draft.values('tokens')])
    if (level < 5 && replaces !== undefined) draft.delete('tokens', id);
  if (levelHas(level, 'the skipped steps of one-time codes')) return;
  for (const { totp, ...user } of [...draft.values('users')])
    if (totp?.skipped)
      draft.put('users', user.name, { ...user, totp: { secret: totp.secret, step: totp.step } });
}
