/** Which methods a remote client may call by name, and with which parameters. Pure. */

import { issueInfo } from '../../../../errors/error-info.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { describeIssues, parseRequest } from '../../../base/api/parse-request.ts';
import { api_methods } from '../../api/api-methods.ts';
import type { ApiMethods } from '../../api/api-types.ts';
import type { Dict } from '../request.ts';

export type MethodName = keyof ApiMethods;

/**
 * Access rules and routes tell their methods who is calling with these parameters, so no client may set them.
 */
export const reserved_params: readonly string[] = [
  'reader',
  'readable',
  'projects',
  'own_only',
  'as_member',
  'may_download',
  'filter_redacted',
  'owner',
  'maker',
  'not_after',
  'is_remote',
];

/** These methods have routes of their own, which transfer files or check the opcodes. */
const with_own_route: readonly string[] = ['upload.append', 'backup.extract', 'job.dry-run'];

/**
 * Checks that a remote client may call the method with this name.
 * @throws HttpError 403 if it may not, or 501 if there is no such method.
 */
export function offeredMethod(name: string): MethodName {
  if (!Object.hasOwn(api_methods, name))
    throw new HttpError(501, `the node's version of Skein has no method ${shortened(name)}`);
  if (api_methods[name as MethodName].access === 'root' || with_own_route.includes(name))
    throw new HttpError(403, `Forbidden: ${name} is available only to root on a host of the cluster`);
  return name as MethodName;
}

/**
 * Validates the parameters of a call. This must happen before the access rule runs, because that relies on
 * their types.
 * @throws HttpError, ApiFailure
 */
export function checkParams(method: MethodName, params: Dict): void {
  const reserved = reserved_params.find((name) => Object.hasOwn(params, name));
  if (reserved) throw new HttpError(403, `Forbidden: the parameter ${reserved} is internal`);
  const { params: schema, help } = api_methods[method];
  const { error } = parseRequest<unknown>(schema, params);
  if (error)
    throw new ApiFailure('invalid', `${method}: ${describeIssues(error)}`, help, issueInfo(error.issues[0]!));
}
