/** The schemas of API tokens, as they appear in commands. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { projectName, role } from '../projects/project-schemas.ts';

export const rightList = z.array(z.string().max(512)).max(limits.rights_per_token);

/** A token that lets its bearer use the remote API. It is stored under its name. */
export const apiToken = z.strictObject({
  name: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/, 'expected at most 63 characters: a-z, 0-9 and -'),
  /** Distinguishes this token's jobs from those of an earlier token with the same name. */
  uuid: is.id,
  secret_hash: is.secretHash,
  /** Each right has the form `KIND:VERB,…[:NAME]` (see api-token.ts). */
  rights: rightList.min(1),
  /** When the token expires, or null if it never does. */
  expires: z.nullable(is.time),
});

/** An API token that has a role in one project instead of a list of rights. */
export const projectToken = apiToken.omit({ rights: true }).extend({ project: projectName, role });
