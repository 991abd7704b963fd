/**
 * Builds routes that submit no job. The same zod schemas validate a route's body and describe it in OpenAPI.
 */
import * as z from 'zod';
import { issueInfo } from '../../../errors/error-info.ts';
import { HttpError } from '../../base/api/http-error.ts';
import type { Input } from '../../base/api/method.ts';
import { parseRequest } from '../../base/api/parse-request.ts';
import type { ClusterApi } from './cluster-api.ts';
import type { RapiRequest } from './request.ts';
import type { Method, Resource } from './resource.ts';

function parseBody<Body>(schema: z.ZodType<Body>, given: unknown): Body {
  const parsed = parseRequest(schema, given);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new HttpError(400, `Invalid body parameters: ${issue?.path.join('.') || 'body'}: ${issue?.message}`, {
    info: issueInfo(issue!),
  });
}

/** Without a `body` schema the body is ignored, and without a `result` schema the result is null. */
export function typedRoute<Body = undefined, Result extends z.ZodType = z.ZodNull>(
  line: `${Method} ${string}`,
  about: string,
  { body, result, query = [] }: { body?: z.ZodType<Body>; result?: Result; query?: readonly string[] },
  answer: (request: RapiRequest, body: Body, cluster: ClusterApi) => Promise<NoInfer<Input<Result>>>,
): Resource {
  const [method, path] = line.split(' ') as [Method, string];
  return {
    method,
    path,
    about,
    query,
    opcodes: [],
    access: method === 'GET' ? 'read' : 'write',
    ...(body && { schema: () => z.toJSONSchema(body, { io: 'input' }) }),
    result: () => z.toJSONSchema(result ?? z.null()),
    answer: async (request, cluster) =>
      answer(request, (body && parseBody(body, request.body)) as Body, cluster),
  };
}
