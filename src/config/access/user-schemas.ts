/**
 * The schemas of local users and of sessions, as they are stored in the replicated state
 * (docs/guide/users.md).
 */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
import type { Infer } from '../table-schema.ts';
import { rightList } from './token-schemas.ts';

/** A local user of the cluster. The name is the key in the table. */
export const user = z.strictObject({
  name: z
    .string()
    .regex(/^[a-z0-9][a-z0-9._@-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9 and . _ @ -'),
  /** Distinguishes this user's jobs from those of an earlier user with the same name. */
  uuid: is.id,
  password_hash: is.text,
  rights: rightList,
  /** The encrypted TOTP secret, and the last time step whose code was accepted. Null if TOTP is off. */
  totp: z.nullable(z.strictObject({ secret: is.text, step: is.count })),
});

/** A login session. The ID is the key in the table. */
export const session = z.strictObject({
  /** The hash of the cookie's value. */
  id: is.secretHash,
  user: is.name,
  /**
   * For a user who is defined in the host's users file: a hash of the user's entry, so that the session ends
   * when the entry changes. Null for other users.
   */
  file_entry: z.nullable(is.secretHash),
  expires: is.time,
});

/**
 * The credentials that the proposing node has verified. The command is refused if, by the time it is applied,
 * the password has changed or the TOTP step has been used.
 */
export const loginProof = z.strictObject({ password_hash: is.text, totp_step: z.nullable(is.count) });

export interface Totp extends NonNullable<Infer<typeof user>['totp']> {
  /**
   * The time steps between `after` and `before` were skipped by a clock jump, and are still usable (see
   * totp-steps.ts).
   */
  readonly skipped?: { readonly after: number; readonly before: number };
}
export interface User extends Infer<typeof user> {
  readonly totp: Totp | null;
}
export interface Session extends Infer<typeof session> {
  /** The ID of the session's user, if that user logged in through LDAP or OpenID Connect. */
  readonly owner?: string;
}
export type LoginProof = Infer<typeof loginProof>;
