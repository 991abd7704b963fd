/**
 * HTTP Basic authentication against the users file, a local file of names and passwords as in Ganeti. It
 * applies the limits on failed logins.
 */
import { HttpError } from '../../base/api/http-error.ts';
import type { AccountDeps } from './account-deps.ts';
import { refuseIfWaiting } from './credentials.ts';
import { basicCredentials, identifyByPassword, type User } from './users.ts';

/**
 * Checks a Basic `Authorization` header. An entry of the users file is ignored if a cluster user has the same
 * name.
 * @throws HttpError 401 if the credentials are wrong, or 429 if the client must wait, even if they are right.
 */
export async function verifyBasic(deps: AccountDeps, header: string, address: string): Promise<User> {
  const given = basicCredentials(header);
  if (given === null) throw new HttpError(401, 'Unauthorized');
  const { name, password } = given;
  const [{ state }, users] = await Promise.all([deps.read(true), deps.users()]);
  const is_hidden = state.get('users', name) !== undefined;
  const user = is_hidden ? null : identifyByPassword(users, name, password);
  // The name is truncated because failures are counted by name, and a header may be many kilobytes long.
  refuseIfWaiting(
    await deps.noteLogin({ type: user ? 'right' : 'wrong', name: name.slice(0, 255), address }),
  );
  if (user) return user;
  const reason = is_hidden ? 'the name belongs to a user of the cluster' : 'wrong name or password';
  // An unknown name is not logged, because it may be a password that was typed into the wrong field.
  const known = is_hidden || users.has(name);
  deps.env.log('warn', `Basic authentication failed: ${reason}`, { user: known ? name : null, address });
  throw new HttpError(401, 'Unauthorized');
}
