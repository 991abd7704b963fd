/** Creates and verifies API tokens, which clients send in the form `skein_NAME_SECRET`. Pure. */

import { createHash, timingSafeEqual } from 'node:crypto';
import { isConfirmed } from '../../../config/access/external-users.ts';
import type { StateView } from '../../../config/api.ts';
import { lifetimeKey, validityOf } from '../../../config/lifetimes/lifetime.ts';
import type { ApiToken } from '../../../config/model.ts';
import type { Env } from '../../../runtime/env.ts';
import { HttpError } from '../../base/api/http-error.ts';

/** The secret is too long to guess, so a fast hash without a salt is enough. */
const secret_bytes = 32;

const sha256 = (text: string) => createHash('sha256').update(text).digest();

/** Creates a token. `text` is given to the client, and only `secret_hash` is stored in the state. */
export function makeToken(name: string, env: Pick<Env, 'secret'>): { text: string; secret_hash: string } {
  const text = `skein_${name}_${Buffer.from(env.secret(secret_bytes)).toString('hex')}`;
  return { text, secret_hash: sha256(text).toString('hex') };
}

/** Returns the token in an `Authorization` header, or null if the header uses another scheme than Bearer. */
export function bearerOf(header = ''): string | null {
  return /^bearer +(\S+)$/i.exec(header)?.[1] ?? null;
}

/** @throws HttpError 401 unless the state has that token, and it has not expired */
export function needToken(state: StateView, text: string, wall_s: number): ApiToken {
  const token = state.get('api_tokens', text.split('_')[1] ?? '');
  if (!token || !timingSafeEqual(sha256(text), Buffer.from(token.secret_hash, 'hex')))
    throw new HttpError(401, 'Unauthorized');
  const key = lifetimeKey('api-token', token.name);
  const validity = token.expires === null ? 'valid' : validityOf(state, key, token.expires, wall_s);
  if (validity === 'expired') throw new HttpError(401, `Unauthorized: the token ${token.name} has expired`);
  if (validity === 'early')
    throw new HttpError(
      401,
      `Unauthorized: the token ${token.name} was created at a later time than the clock of this node shows; correct the clock, or create a new token`,
    );
  if (token.owner === undefined) return token;
  const owner = state.get('external_users', token.owner);
  if (owner && isConfirmed(state, owner, wall_s)) return token;
  throw new HttpError(
    401,
    `Unauthorized: the identity provider has not confirmed the creator of the token ${token.name}, who may have to log in again`,
  );
}
