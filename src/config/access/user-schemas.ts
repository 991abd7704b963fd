/** Users and their sessions as the state holds them (docs/guide/users.md). */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
import type { Infer } from '../table-schema.ts';
import { rightList } from './token-schemas.ts';

/** It is stored under its name. */
export const user = z.strictObject({
  name: z
    .string()
    .regex(/^[a-z0-9][a-z0-9._@-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9 and . _ @ -'),
  /** Distinguishes its jobs from those of an earlier user with the same name. */
  uuid: is.id,
  password_hash: is.text,
  rights: rightList,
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

export interface Totp extends NonNullable<Infer<typeof user>['totp']> {
  /** No code of a step between these two was accepted (totp-steps.ts). */
  readonly skipped?: { readonly after: number; readonly before: number };
}
export interface User extends Infer<typeof user> {
  readonly totp: Totp | null;
}
export interface Session extends Infer<typeof session> {
  /** The ID of its user, if that is a user of a realm. */
  readonly owner?: string;
}
export type LoginProof = Infer<typeof loginProof>;
