/**
 * Commands on users and their sessions. The state holds neither a password nor a session's cookie, only their
 * hashes.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { requireLevel } from '../levels.ts';
import { beginLifetime, countsLifetimes, lifetimeKey } from '../lifetimes/lifetime.ts';
import { limits } from '../limits.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { checkRights } from './api-token.ts';
import { dropGrants } from './ownership.ts';
import { isUnusedStep, withUsedStep } from './totp-steps.ts';
import { type LoginProof, loginProof, type Session, session, type User, user } from './user-schemas.ts';

function needUser(draft: Draft, name: string): User {
  return draft.get('users', name) ?? refuse('not-found', `there is no user ${shown(name)}`);
}

function checkUserRights(draft: Draft, rights: readonly string[]): void {
  const { feature_level } = draft.cluster();
  if (rights.length === 0) requireLevel('a user without rights', 4, feature_level);
  checkRights(rights, feature_level);
}

function sessionsOf(draft: Draft, name: string): readonly Session[] {
  return [...draft.values('sessions')].filter(({ user }) => user === name);
}

function endSessions(draft: Draft, sessions: readonly Session[]): void {
  for (const { id } of sessions) draft.delete('sessions', id);
}

/**
 * Checks that the credentials of a login are still valid, and returns the user with the time step of the
 * one-time code (TOTP) marked as used. The Raft log orders logins, so no two nodes accept the same code.
 */
function withProof(draft: Draft, user: User, { password_hash, totp_step }: LoginProof): User {
  if (password_hash !== user.password_hash) refuse('denied', `the password of ${user.name} has changed`);
  if (user.totp === null) return user;
  if (totp_step === null || !isUnusedStep(user.totp, totp_step))
    return refuse('denied', 'this code was already used; wait for the next one');
  return { ...user, totp: withUsedStep(user.totp, totp_step, draft.cluster().feature_level) };
}

/** Ends the oldest of these sessions, so that one more session can be added without exceeding the limit. */
function evictOldestSessions(draft: Draft, sessions: readonly Session[], limit: number): void {
  const indexOf = ({ id }: Session): number => draft.get('lifetimes', lifetimeKey('session', id))?.index ?? 0;
  const newest_first = sessions.toSorted(
    (a, b) => indexOf(b) - indexOf(a) || b.expires - a.expires || (a.id < b.id ? -1 : 1),
  );
  endSessions(draft, newest_first.slice(limit - 1));
}

/**
 * Stores a session. Also removes the oldest sessions if a limit would be exceeded and, below feature level 5,
 * the expired sessions.
 */
export function putSession(draft: Draft, session: Session, time: number): void {
  const expired = [...draft.values('sessions')].filter(({ expires }) => expires <= time);
  if (!countsLifetimes(draft)) endSessions(draft, expired);
  evictOldestSessions(draft, sessionsOf(draft, session.user), limits.sessions_of_user);
  evictOldestSessions(draft, [...draft.values('sessions')], limits.sessions);
  draft.put('sessions', session.id, session);
  beginLifetime(draft, lifetimeKey('session', session.id), time, session.expires);
}

export const user_commands = {
  'user-add': command({
    level: 3,
    fields: { user },
    apply(draft, { user }): void {
      checkUserRights(draft, user.rights);
      if (draft.get('users', user.name) !== undefined) refuse('exists', `user ${user.name} already exists`);
      draft.checkLimit('users');
      // Users can also be defined in a users file on the host. The new user takes precedence over an entry of
      // the same name in that file, so the sessions of that entry end.
      endSessions(draft, sessionsOf(draft, user.name));
      draft.put('users', user.name, user);
    },
  }),
  /**
   * A new password ends all sessions of the user. When users change their own account, `proof` has the
   * credentials that they entered, which must still be valid.
   */
  'user-set': command({
    level: 3,
    fields: {
      name: is.name,
      changes: z.strictObject({
        rights: z.exactOptional(user.shape.rights),
        password_hash: z.exactOptional(user.shape.password_hash),
        totp: z.exactOptional(user.shape.totp),
      }),
      proof: z.exactOptional(loginProof),
    },
    apply(draft, { name, changes, proof }): void {
      const user = needUser(draft, name);
      if (changes.rights) checkUserRights(draft, changes.rights);
      // A TOTP code is required only if the change affects the second factor itself.
      if (proof) withProof(draft, 'totp' in changes ? user : { ...user, totp: null }, proof);
      // For a new TOTP secret, only one time step counts as used: that of the code with which the user
      // confirmed the secret.
      const totp =
        changes.totp &&
        withUsedStep({ ...changes.totp, step: 0 }, changes.totp.step, draft.cluster().feature_level);
      draft.put('users', name, { ...user, ...changes, ...(totp && { totp }) });
      if (changes.password_hash !== undefined) endSessions(draft, sessionsOf(draft, name));
    },
  }),
  'user-remove': command({
    level: 3,
    fields: { name: is.name },
    apply(draft, { name, time }): void {
      needUser(draft, name);
      endSessions(draft, sessionsOf(draft, name));
      draft.delete('users', name);
      dropGrants(draft, time, (member) => member === `user:${name}`);
    },
  }),
  /**
   * Starts a session. `proof` is null if the user is defined in the users file rather than in the cluster's
   * state.
   */
  'session-add': command({
    level: 3,
    fields: { session, proof: z.nullable(loginProof) },
    apply(draft, { session, proof, time }): void {
      draft.cluster();
      if (draft.get('sessions', session.id) !== undefined) return;
      if ((proof === null) === (session.file_entry === null))
        refuse('invalid', 'a session needs either a proof or an entry of the users file');
      const user = draft.get('users', session.user);
      if (user && proof) draft.put('users', user.name, withProof(draft, user, proof));
      else if (user || proof) refuse('denied', `user ${shown(session.user)} was added or removed`);
      putSession(draft, session, time);
    },
  }),
  'session-remove': command({
    level: 3,
    fields: { id: is.secretHash },
    apply(draft, { id }): void {
      if (draft.get('sessions', id) !== undefined) draft.delete('sessions', id);
    },
  }),
};
