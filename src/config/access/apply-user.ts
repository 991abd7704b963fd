/** Commands on users and their sessions. The state holds neither a password nor a session's cookie, only their hashes. */

import type { Command } from '../commands.ts';
import { limits } from '../limits.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { checkRights } from './api-token.ts';
import type { LoginProof, Session, User } from './user-schemas.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

function needUser(draft: Draft, name: string): User {
  return draft.get('users', name) ?? refuse('not-found', `there is no user ${shown(name)}`);
}

function sessionsOf(draft: Draft, name: string): readonly Session[] {
  return [...draft.values('sessions')].filter(({ user }) => user === name);
}

function endSessions(draft: Draft, sessions: readonly Session[]): void {
  for (const { id } of sessions) draft.delete('sessions', id);
}

/** Returns the user with the TOTP step used up. The Raft log orders logins, so no two nodes accept the same step. */
function withProof(user: User, { password_hash, totp_step }: LoginProof): User {
  if (password_hash !== user.password_hash) refuse('denied', `the password of ${user.name} has changed`);
  if (user.totp === null) return user;
  if (totp_step === null || totp_step <= user.totp.step)
    return refuse('denied', 'this code was already used; wait for the next one');
  return { ...user, totp: { ...user.totp, step: totp_step } };
}

/** Ends the oldest of these sessions, so that one more fits into the limit. */
function makeRoom(draft: Draft, sessions: readonly Session[], limit: number): void {
  const newest_first = sessions.toSorted((a, b) => b.expires - a.expires || (a.id < b.id ? -1 : 1));
  endSessions(draft, newest_first.slice(limit - 1));
}

/** Value: null. */
export function applyUserAdd(draft: Draft, { user }: Of<'user-add'>): null {
  checkRights(user.rights, draft.cluster().feature_level);
  if (draft.get('users', user.name) !== undefined) refuse('exists', `user ${user.name} already exists`);
  if (draft.count('users') >= limits.users)
    refuse('full', `the limit of ${limits.users} users is reached; remove some first`);
  // The new user hides an entry of the users file with the same name.
  endSessions(draft, sessionsOf(draft, user.name));
  draft.put('users', user.name, user);
  return null;
}

/** Value: null. */
export function applyUserSet(draft: Draft, { name, changes, proof }: Of<'user-set'>): null {
  const user = needUser(draft, name);
  if (changes.rights) checkRights(changes.rights, draft.cluster().feature_level);
  // Only a change of the second factor needs a code.
  if (proof) withProof('totp' in changes ? user : { ...user, totp: null }, proof);
  draft.put('users', name, { ...user, ...changes });
  if (changes.password_hash !== undefined) endSessions(draft, sessionsOf(draft, name));
  return null;
}

/** Value: null. */
export function applyUserRemove(draft: Draft, { name }: Of<'user-remove'>): null {
  needUser(draft, name);
  endSessions(draft, sessionsOf(draft, name));
  draft.delete('users', name);
  return null;
}

/** Value: null. Also removes the sessions that have expired. */
export function applySessionAdd(draft: Draft, { session, proof, time }: Of<'session-add'>): null {
  draft.cluster();
  if (draft.get('sessions', session.id) !== undefined) return null;
  if ((proof === null) === (session.file_entry === null))
    refuse('invalid', 'a session needs either a proof or an entry of the users file');
  const user = draft.get('users', session.user);
  if (user && proof) draft.put('users', user.name, withProof(user, proof));
  else if (user || proof) refuse('denied', `user ${shown(session.user)} was added or removed`);
  const expired = [...draft.values('sessions')].filter(({ expires }) => expires <= time);
  endSessions(draft, expired);
  makeRoom(draft, sessionsOf(draft, session.user), limits.sessions_of_user);
  makeRoom(draft, [...draft.values('sessions')], limits.sessions);
  draft.put('sessions', session.id, session);
  return null;
}

/** Value: null. */
export function applySessionRemove(draft: Draft, { id }: Of<'session-remove'>): null {
  if (draft.get('sessions', id) !== undefined) draft.delete('sessions', id);
  return null;
}
