/** Password hashes with scrypt, in the form `scrypt$LOG2_N$R$P$SALT$HASH`. */
import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { ApiFailure } from '../../base/api/api-server.ts';

/** One of the settings that OWASP recommends. It takes 32 MiB. */
const settings = 'scrypt$15$8$3';
const salt_bytes = 16;
const hash_bytes = 32;
const max_memory_bytes = 128 * 1024 * 1024;
const max_waiting = 16;
const min_password_chars = 8;
export const max_password_chars = 1024;

/** No password matches it. It is checked for an unknown user, so that the time of an answer does not reveal who exists. */
export const no_password = `${settings}$${'A'.repeat(22)}$${'A'.repeat(43)}`;

let last: Promise<unknown> = Promise.resolve();
let waiting = 0;

/** Computes one hash at a time, because the four threads of Node's pool also write the Raft log. */
function derive(password: string, stored: string): Promise<Buffer> {
  if (waiting >= max_waiting)
    return Promise.reject(new ApiFailure('refused', 'too many passwords are being checked; try again'));
  const [, log2_n, r, p, salt = ''] = stored.split('$');
  const options = { N: 2 ** Number(log2_n), r: Number(r), p: Number(p), maxmem: max_memory_bytes };
  const compute = () =>
    new Promise<Buffer>((resolve, reject) =>
      // Keyboards differ in how they compose accented letters.
      scrypt(password.normalize('NFC'), Buffer.from(salt, 'base64url'), hash_bytes, options, (error, hash) =>
        error ? reject(error) : resolve(hash),
      ),
    );
  waiting += 1;
  const result = last.then(compute).finally(() => {
    waiting -= 1;
  });
  last = result.catch(() => undefined);
  return result;
}

/** @throws ApiFailure `invalid` if the password is too short or too long */
export async function hashPassword(password: string): Promise<string> {
  if ([...password].length < min_password_chars || password.length > max_password_chars)
    throw new ApiFailure(
      'invalid',
      `a password must have ${min_password_chars} to ${max_password_chars} characters`,
    );
  const salted = `${settings}$${randomBytes(salt_bytes).toString('base64url')}`;
  return `${salted}$${(await derive(password, salted)).toString('base64url')}`;
}

export async function matchesPassword(password: string, stored: string): Promise<boolean> {
  const expected = Buffer.from(stored.slice(stored.lastIndexOf('$') + 1), 'base64url');
  return timingSafeEqual(await derive(password, stored), expected);
}
