import { isAmong } from '../../../config/access/api-token.ts';
import { consolesAllowed } from '../../../config/access/grants.ts';
import type { Instance } from '../../../config/model.ts';
import { findNamedInstance } from '../../../ops/engine/full-names.ts';
import { type Bearer, hasRole, lacks, pinned } from '../../base/api/bearer.ts';
import { HttpError, shortened } from '../../base/api/http-error.ts';

export function mayUseConsole(who: Bearer, { name, project }: Instance): boolean {
  const allowed = consolesAllowed({ rights: who.token.rights, is_token: !who.is_user });
  return isAmong(name, allowed) || hasRole(who, project, 'operator');
}

/**
 * Returns the UUID of the instance, if the caller may use its console.
 * @throws HttpError
 */
export function consoleOf(who: Bearer, word: string): string {
  const found = findNamedInstance(who.state, pinned(who, 'instance', 'read', word));
  if (!found) throw new HttpError(404, `instance ${shortened(word)} does not exist`);
  if (mayUseConsole(who, found)) return found.uuid;
  throw lacks(who, 'instance', 'console', shortened(word));
}
