/**
 * The leader periodically asks the identity providers to confirm the groups of users who have a session or a
 * token. Each realm (an LDAP or OpenID Connect login source) is handled independently.
 */

import { externalName } from '../../../config/access/external-users.ts';
import type { ExternalUser, Realm } from '../../../config/access/realm-schemas.ts';
import { clock_tolerance_s } from '../../../config/lifetimes/lifetime.ts';
import { askProvider } from '../../../drivers/sign-on/ask-provider.ts';
import type { Answer, Question } from '../../../drivers/sign-on/types.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { propose } from '../../base/api/member-calls.ts';
import { readState } from '../../base/api/read-state.ts';
import type { Member } from '../../base/member-types.ts';
import { providerOf, userOf, versionOf } from './identities.ts';

const batch_size = 16;
const max_pause_s = 30;

/**
 * Returns the users whose confirmation must be renewed. That is due after a third of its validity, so that a
 * short outage of the provider logs nobody out.
 */
function dueUsers({ state, env }: Member, realm: Realm): readonly ExternalUser[] {
  const now_s = env.wall_s();
  // A confirmation that is dated in the future, because a clock was wrong, is not accepted, so it is renewed
  // too.
  const isDue = (age_s: number): boolean => age_s >= realm.valid_s / 3 || age_s < -clock_tolerance_s;
  const credentials = [...state.list('sessions'), ...state.list('api_tokens')];
  const owners = new Set(
    credentials.filter(({ expires }) => (expires ?? Infinity) > now_s).map(({ owner }) => owner),
  );
  return state
    .list('external_users')
    .filter((user) => user.realm === realm.name && owners.has(user.id))
    .filter(({ refresh_token }) => realm.settings.type === 'ldap' || refresh_token !== null)
    .filter(({ confirmed_at }) => confirmed_at !== null && isDue(now_s - confirmed_at));
}

/** Returns null if the answer changes nothing. */
async function updatedUser(
  member: Member,
  realm: Realm,
  old: ExternalUser,
  answer: Answer,
  time: number,
): Promise<ExternalUser | null> {
  if (answer.type === 'failed')
    return answer.refresh_token ? { ...old, refresh_token: await member.seal(answer.refresh_token) } : null;
  if (answer.type === 'identity' && answer.subject === old.subject) {
    const { groups, refresh_token } = await userOf(member, realm, answer, time);
    return { ...old, groups, confirmed_at: time, refresh_token: refresh_token ?? old.refresh_token };
  }
  member.env.log('info', 'the identity provider no longer confirms a user', { user: externalName(old) });
  return { ...old, confirmed_at: null, refresh_token: null };
}

async function renewBatch(member: Member, realm: Realm, users: readonly ExternalUser[]): Promise<void> {
  const time = member.env.wall_s();
  const questions = users.map(
    ({ subject, login, refresh_token }): Question => ({
      type: 'renew',
      subject,
      login,
      refresh_token: refresh_token && member.unseal(refresh_token),
    }),
  );
  const answers = await askProvider(providerOf(member, realm), questions);
  await Promise.all(
    users.map(async (old, at) => {
      const user = await updatedUser(member, realm, old, answers[at]!, time);
      if (user)
        await propose(member, {
          type: 'external-check',
          time,
          version: versionOf(realm),
          user,
          replaces: old.confirmed_at,
        });
    }),
  );
  const failure = answers.find((answer) => answer.type === 'failed');
  if (failure) throw new Error(failure.reason);
}

/**
 * Starts the periodic confirmations, and returns a function that stops them. No timer runs while the cluster
 * has no users from realms.
 */
export function keepConfirmingUsers(member: Member): () => void {
  const { env, state, replica } = member;
  const tasks = new Map<string, Task>();

  async function renew(name: string, task: Task): Promise<void> {
    const fail = (error: Error): void => task.fail(error, { realm: name });
    const asked = new Set<string>();
    while (!task.signal.aborted && replica.status().leader === member.file.member) {
      // Catch up with the leader first. A refresh token may be valid only once, so it must come from the
      // current state.
      await readState(member, false);
      const realm = state.get('realms', name);
      if (!realm) return;
      const users = dueUsers(member, realm)
        .filter(({ id }) => !asked.has(id))
        .slice(0, batch_size);
      if (users.length === 0) return;
      for (const { id } of users) asked.add(id);
      await renewBatch(member, realm, users).catch(fail);
    }
  }

  function startFor(name: string): Task {
    const task: Task = startTask(env, 'realm-users', {
      every_ms() {
        const realm = state.count('external_users') > 0 ? state.get('realms', name) : undefined;
        return realm ? 1000 * Math.min(max_pause_s, realm.valid_s / 10) : null;
      },
      on_failure: ['warn', 'cannot confirm the users of a realm'],
      run: () => renew(name, task).catch((error: Error) => task.fail(error, { realm: name })),
    });
    return task;
  }

  function schedule(): void {
    for (const { name } of state.list('realms')) if (!tasks.has(name)) tasks.set(name, startFor(name));
    for (const [name, task] of tasks) {
      if (state.get('realms', name)) task.resume();
      else if (tasks.delete(name)) task.stop();
    }
  }

  const unwatch = member.onApplied(schedule);
  schedule();
  return () => {
    unwatch();
    for (const task of tasks.values()) task.stop();
  };
}
