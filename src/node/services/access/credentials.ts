/** Checks a name, a password and a TOTP code, within the limits on failed attempts. */

import { isUnusedStep } from '../../../config/access/totp-steps.ts';
import type { LoginProof, User } from '../../../config/access/user-schemas.ts';
import { because } from '../../../errors/error-info.ts';
import { HttpError } from '../../base/api/http-error.ts';
import type { AccountDeps, Reading } from './account-deps.ts';
import { matchesPassword, no_password } from './passwords.ts';
import { stepOfCode } from './totp.ts';
import { type User as FileUser, identifyByPassword } from './users.ts';

export interface Credentials {
  readonly name: string;
  readonly password: string;
  /** The one-time (TOTP) code, or an empty string if none was given. */
  readonly code: string;
  /** The client's IP address. */
  readonly address: string;
}

export type Verified =
  | { readonly proof: LoginProof; readonly file_user: null }
  | { readonly proof: null; readonly file_user: FileUser };

export const codeNeeded = (message: string): HttpError =>
  new HttpError(401, message, { body: { needs_code: true } });

/** @throws HttpError 429 unless `wait_ms` is 0 */
export function refuseIfWaiting(wait_ms: number): void {
  const wait_s = Math.ceil(wait_ms / 1000);
  if (wait_s > 0)
    throw new HttpError(429, `Too many failed attempts: try again in ${wait_s} s`, {
      headers: { 'retry-after': String(wait_s) },
    });
}

/**
 * Returns null if the password is wrong. An entry of the users file is ignored if a cluster user has the same
 * name.
 */
async function checkPassword(
  deps: AccountDeps,
  user: User | undefined,
  { name, password, address }: Credentials,
): Promise<Verified | null> {
  const matches = await matchesPassword(password, user?.password_hash ?? no_password, address);
  if (user)
    return matches
      ? { proof: { password_hash: user.password_hash, totp_step: null }, file_user: null }
      : null;
  const file_user = identifyByPassword(await deps.users(), name, password);
  return file_user && { proof: null, file_user };
}

/**
 * Verifies the credentials of a login.
 * @param needs_code Whether a user who has TOTP must give a code.
 * @throws HttpError 401 if the credentials are wrong, 429 if the client must wait, or 503 if they cannot be
 * checked now.
 */
export async function verify(
  deps: AccountDeps,
  { state, stale_ms }: Reading,
  given: Credentials,
  needs_code = true,
): Promise<Verified> {
  const { name, code, address } = given;
  const note = (type: 'attempt' | 'undecided' | 'success') => deps.noteLogin({ type, name, address });
  const undecided = async (error: unknown): Promise<never> => {
    await note('undecided');
    throw error;
  };
  refuseIfWaiting(await note('attempt'));
  const user = state.get('users', name);
  const verified = await checkPassword(deps, user, given).catch(undecided);
  if (verified === null) {
    // An unknown name is not logged, because it may be a password that was typed into the wrong field.
    deps.env.log('warn', 'login failed: wrong name or password', { user: user?.name ?? null, address });
    throw new HttpError(401, 'Wrong user name or password', { info: because('wrong-password') });
  }
  if (!user?.totp) {
    await note('success');
    return verified;
  }
  // A correct password alone does not clear the failures, because that would give an attacker more guesses at
  // the code.
  if (!needs_code) return note('undecided').then(() => verified);
  // Only the Raft log can tell that no other node has accepted the same code.
  if (stale_ms !== null)
    return undecided(
      new HttpError(503, 'The cluster has no leader, so a one-time code cannot be checked', {
        info: because('no-quorum'),
      }),
    );
  if (code === '') return undecided(codeNeeded('Enter the code from your authenticator app'));
  const totp_step = stepOfCode(deps.unseal(user.totp.secret), code, deps.env.wall_s());
  if (totp_step === null || !isUnusedStep(user.totp, totp_step)) {
    deps.env.log('warn', 'login failed: wrong code', { user: name, address });
    throw codeNeeded('The code is wrong or was already used');
  }
  await note('success');
  return { proof: { password_hash: user.password_hash, totp_step }, file_user: null };
}
