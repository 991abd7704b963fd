/** Password hashes with scrypt, in the form `scrypt$LOG2_N$R$P$SALT$HASH`. */

import { randomBytes, timingSafeEqual } from 'node:crypto';
import { invalidParameter } from '../../../errors/error-info.ts';
import { min_password_chars } from '../../../text/password-line.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { FairQueue } from '../../base/api/fair-queue.ts';
import { clientNetwork } from './login-limits.ts';
import { hashOnThread } from './password-worker.ts';

/**
 * The scrypt parameters for new hashes. They are one of the settings that OWASP recommends, and need 32 MiB
 * of memory.
 */
const settings = 'scrypt$15$8$3';
const salt_bytes = 16;
const hash_bytes = 32;
const max_memory_bytes = 128 * 1024 * 1024;
export const max_password_chars = 1024;

/**
 * A hash that no password matches. It is checked for unknown users, so that the response time does not reveal
 * which users exist.
 */
export const no_password = `${settings}$${'A'.repeat(22)}$${'A'.repeat(43)}`;

const queue = new FairQueue({
  total: 16,
  of_caller: 16,
  refusal: () => new ApiFailure('refused', 'too many passwords are being checked; try again'),
});

function derive(password: string, stored: string, caller: string): Promise<Buffer> {
  const [, log2_n, r, p, salt = ''] = stored.split('$');
  const options = { N: 2 ** Number(log2_n), r: Number(r), p: Number(p), maxmem: max_memory_bytes };
  // Normalize the password, because keyboards differ in how they compose accented letters.
  const task = { password: password.normalize('NFC'), salt, bytes: hash_bytes, options };
  return queue.run(caller, () => hashOnThread(task));
}

/** @throws ApiFailure `invalid` if the password is too short or too long */
export async function hashPassword(password: string): Promise<string> {
  if ([...password].length < min_password_chars || password.length > max_password_chars)
    throw new ApiFailure(
      'invalid',
      `a password must have ${min_password_chars} to ${max_password_chars} characters`,
      '',
      invalidParameter('password'),
    );
  const salted = `${settings}$${randomBytes(salt_bytes).toString('base64url')}`;
  return `${salted}$${(await derive(password, salted, 'new passwords')).toString('base64url')}`;
}

/** @param address The client's IP address. Waiting clients are served in turn by address. */
export async function matchesPassword(password: string, stored: string, address: string): Promise<boolean> {
  const expected = Buffer.from(stored.slice(stored.lastIndexOf('$') + 1), 'base64url');
  return timingSafeEqual(await derive(password, stored, clientNetwork(address)), expected);
}
