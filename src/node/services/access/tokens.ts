/** Tokens as clients have them, `skein_NAME_SECRET`, and whose one is. Pure. */

import { createHash, timingSafeEqual } from 'node:crypto';
import { isConfirmed } from '../../../config/access/external-users.ts';
import type { StateView } from '../../../config/api.ts';
import { lifetimeKey, validityOf } from '../../../config/lifetimes/lifetime.ts';
import type { ApiToken } from '../../../config/model.ts';
import type { Env } from '../../../runtime/env.ts';
import { HttpError } from '../../base/api/http-error.ts';

/** Too many to guess, so that a fast hash without salt will do. */
const secret_bytes = 32;

const sha256 = (text: string) => createHash('sha256').update(text).digest();

/** `text` is for the client, the hash for the state. */
export function makeToken(name: string, env: Pick<Env, 'secret'>): { text: string; secret_hash: string } {
  const text = `skein_${name}_${Buffer.from(env.secret(secret_bytes)).toString('hex')}`;
  return { text, secret_hash: sha256(text).toString('hex') };
}

/** The token in an `Authorization` header; null: it is of another scheme. */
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
