/**
 * One-time codes (RFC 6238) with the settings that every authenticator app supports: SHA-1, 6 digits, 30
 * seconds.
 */
import { Secret, TOTP } from 'otpauth';
import { encode } from 'uqr';
import type { User } from '../../../config/access/user-schemas.ts';
import type { StateView } from '../../../config/api.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Env } from '../../../runtime/env.ts';
import type { TotpOffer } from '../../base/api/api-data.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import type { Member } from '../../base/member-types.ts';

const secret_bytes = 20;
const period_s = 30;

/**
 * Generates a secret for an authenticator app. Nothing is stored until a code confirms that the app has it.
 */
export function offerTotp(name: string, state: StateView, env: Pick<Env, 'secret'>): TotpOffer {
  const secret = Secret.fromHex(Buffer.from(env.secret(secret_bytes)).toString('hex'));
  const issuer = `Skein ${state.get('cluster', cluster_key)?.cluster_name ?? ''}`;
  const uri = new TOTP({ issuer, label: name, secret }).toString();
  return { secret: secret.base32, uri, qr: encode(uri, { border: 0 }).data };
}

/** Returns the time step that the code belongs to, or null. Clocks may differ by one step. */
export function stepOfCode(secret: string, code: string, wall_s: number): number | null {
  const token = code.replaceAll(' ', '');
  if (!/^\d{6}$/.test(token)) return null;
  const delta = new TOTP({ secret }).validate({ token, timestamp: wall_s * 1000, window: 1 });
  return delta === null ? null : Math.floor(wall_s / period_s) + delta;
}

/**
 * Confirms an offered secret, and returns the TOTP record to store for the user.
 * @throws ApiFailure `invalid` if the code does not match the secret.
 */
export async function confirmTotp(
  { env, seal }: Pick<Member, 'seal'> & { readonly env: Pick<Env, 'wall_s'> },
  secret: string,
  code: string,
): Promise<User['totp']> {
  if (!/^[A-Z2-7]{32}$/.test(secret))
    throw new ApiFailure('invalid', 'invalid TOTP secret: expected 32 characters of base32');
  const step = stepOfCode(secret, code, env.wall_s());
  if (step === null)
    throw new ApiFailure('invalid', 'the code is wrong; check the clock of the device and try again');
  return { secret: await seal(secret), step };
}
