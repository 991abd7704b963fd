import { isAmong } from '../../../config/access/api-token.ts';
import { consolesAllowed } from '../../../config/access/grants.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import { type Bearer, hasRole, lacks, pinned } from '../../base/api/bearer.ts';
import { HttpError, shortened } from '../../base/api/http-error.ts';

/** Returns the UUID of the instance, if the caller may use its console. @throws HttpError */
export function consoleOf(who: Bearer, word: string): string {
  const found = findNamedInstance(who.state, pinned(who, 'instance', 'read', word));
  if (!found) throw new HttpError(404, `instance ${shortened(word)} does not exist`);
  const allowed = consolesAllowed({ rights: who.token.rights, is_token: !who.is_user });
  if (isAmong(found.name, allowed) || hasRole(who, found.project, 'operator')) return found.uuid;
  throw lacks(who, 'instance', 'console', shortened(word));
}
