/** Users and their sessions as the state holds them, and the commands that change them (docs/guide/users.md). */
import * as z from 'zod';
import * as is from '../object-schemas.ts';
import type { Infer } from '../table-schema.ts';

const rights = is.apiToken.shape.rights;

/** It is stored under its name. */
export const user = z.strictObject({
  name: z
    .string()
    .regex(/^[a-z0-9][a-z0-9._@-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9 and . _ @ -'),
  /** Distinguishes its jobs from those of an earlier user with the same name. */
  uuid: is.id,
  password_hash: is.text,
  rights,
  /** The sealed TOTP secret, and the last time step whose code was accepted. Null if TOTP is off. */
  totp: z.nullable(z.strictObject({ secret: is.text, step: is.count })),
});

/** It is stored under its ID. */
export const session = z.strictObject({
  /** The hash of the cookie's value. */
  id: is.secretHash,
  user: is.name,
  /** Binds the session to a line of the users file. Null for a user of the cluster. */
  file_entry: z.nullable(is.secretHash),
  expires: is.time,
});

/** What the proposer has verified. The command is refused if that is out of date when it is applied. */
export const loginProof = z.strictObject({ password_hash: is.text, totp_step: z.nullable(is.count) });

export const user_commands = {
  'user-add': { user },
  /** A new password ends all sessions of the user. `proof` is given when users change their own account. */
  'user-set': {
    name: is.name,
    changes: z.strictObject({
      rights: z.exactOptional(rights),
      password_hash: z.exactOptional(user.shape.password_hash),
      totp: z.exactOptional(user.shape.totp),
    }),
    proof: z.exactOptional(loginProof),
  },
  'user-remove': { name: is.name },
  /** `proof` is null for a user of the users file. */
  'session-add': { session, proof: z.nullable(loginProof) },
  'session-remove': { id: is.secretHash },
};

export type User = Infer<typeof user>;
export type Session = Infer<typeof session>;
export type LoginProof = Infer<typeof loginProof>;
