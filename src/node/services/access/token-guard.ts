/**
 * Applies the access rule (`access`) of each API method that an HTTP route calls, so that a caller's rights
 * do not depend on the route.
 */

import { file_user_source } from '../../../config/jobs/reason-trail.ts';
import type { AccessRule, Bearer, Pass } from '../../base/api/bearer.ts';
import { HttpError } from '../../base/api/http-error.ts';
import { api_methods } from '../api/api-methods.ts';
import type { ApiMethods } from '../api/api-types.ts';

/**
 * Intercepts every API call. It refuses the call, or passes it on with parameters that it may have changed.
 */
export type Guard = (method: keyof ApiMethods, params: object, pass: Pass<object>) => Promise<unknown>;

/**
 * @param bearer Returns the caller. It is evaluated for each call, because a request may take long to arrive,
 * and its token may have been revoked by then.
 */
export function tokenGuard(bearer: () => Bearer): Guard {
  return async (method, params, pass) => {
    const who = bearer();
    const access = Object.hasOwn(api_methods, method) ? api_methods[method].access : 'root';
    if (access !== 'root') return (access as AccessRule<object>)(who, params, pass);
    throw new HttpError(
      403,
      `Forbidden: ${method} is not available to ${who.is_user ? 'users' : 'API tokens'}`,
    );
  };
}

/**
 * The guard for a user of the users file (a local file of names and passwords, as in Ganeti). The route
 * checks that user's rights, so this guard only records who submits a job.
 */
export function markJobs(name: string): Guard {
  return (method, params, pass) => {
    if (method !== 'submit') return pass(params);
    const jobs = (params as ApiMethods['submit']['params']).jobs.map(({ reason = [], ...job }) => ({
      ...job,
      reason: [...reason, [file_user_source, name, reason.at(-1)?.[2] ?? 0]],
    }));
    return pass({ ...params, jobs });
  };
}
