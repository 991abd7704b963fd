/** API tokens as commands carry them. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';

/** Lets its bearer use the remote API. It is stored under its name. */
export const apiToken = z.strictObject({
  name: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9 and -'),
  /** Distinguishes its jobs from those of an earlier token with the same name. */
  uuid: is.id,
  secret_hash: is.secretHash,
  /** Each is `KIND:VERB,…[:NAME]` (api-token.ts). */
  rights: z.array(z.string().max(512)).min(1).max(limits.rights_per_token),
  /** null: it never expires. */
  expires: z.nullable(is.time),
});
