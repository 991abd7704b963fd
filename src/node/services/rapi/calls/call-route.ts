/**
 * The route `POST /skein/v1/calls/METHOD`. It lets the `skein` command on a workstation call the methods of
 * the agent's local API over HTTP, under the caller's rights.
 */

import type { ServerResponse } from 'node:http';
import { namesAllowed } from '../../../../config/access/api-token.ts';
import type { StateView } from '../../../../config/api.ts';
import { because, infoOf } from '../../../../errors/error-info.ts';
import { startTask } from '../../../../runtime/task.ts';
import { redactUrls } from '../../../../text/redact.ts';
import type { ApiError } from '../../../base/api/api-data.ts';
import { toApiError } from '../../../base/api/api-server.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { JsonWriter } from '../../../base/api/json-writer.ts';
import { AnswerTooLarge } from '../../../base/api/request-scheduler.ts';
import type { ApiMethods } from '../../api/api-types.ts';
import { takePlainRows } from '../../query/query.ts';
import { type ClusterApi, toHttpError } from '../cluster-api.ts';
import { maySeeSecrets } from '../redacted-methods.ts';
import { type Dict, dictBody, type RapiRequest } from '../request.ts';
import { changes, type Resource } from '../resource.ts';
import { checkParams, type MethodName, offeredMethod } from './offered-methods.ts';
import { remoteSubmission } from './remote-jobs.ts';

const media_type = 'application/x-ndjson';
/**
 * The keep-alive interval. A client that receives nothing for much longer assumes that this node has failed.
 */
const beat_ms = 2_000;
const max_advertised_nodes = 8;
const codes_by_status: Readonly<Record<number, ApiError['code']>> = {
  400: 'invalid',
  404: 'not-found',
  409: 'exists',
};

/**
 * Returns the endpoints of the nodes that a client can fall back to. They are assumed to use the same port as
 * this node.
 */
function endpointsOf(state: StateView, port: number): readonly string[] {
  return state
    .list('nodes')
    .filter(({ offline }) => !offline)
    .sort((a, b) => Number(b.health === 'member') - Number(a.health === 'member'))
    .slice(0, max_advertised_nodes)
    .map(({ primary_ip }) => `${primary_ip.includes(':') ? `[${primary_ip}]` : primary_ip}:${port}`);
}

function withFixedParams(method: MethodName, params: Dict, { access, request_id }: RapiRequest): object {
  if (method === 'submit')
    return remoteSubmission(access.client ?? '', params as ApiMethods['submit']['params']);
  if (method === 'api-token.add') return { ...params, request_id };
  if (method === 'realm.set') return { ...params, is_remote: 'url' in Object(params['settings']) };
  if (method === 'audit.list' && access.caller?.roles?.size === 1 && !maySeeSecrets(access.caller.rights))
    return { project: [...access.caller.roles.keys()][0], ...params };
  if (method === 'node.vouch') return { ...params, by: `${access.caller?.kind} ${access.caller?.name}` };
  return params;
}

async function call(
  request: RapiRequest,
  cluster: ClusterApi,
  onEvent: (event: unknown) => void,
): Promise<unknown> {
  const method = offeredMethod(request.path['method']!);
  const params = dictBody(request.body);
  checkParams(method, params);
  if (method !== 'query')
    return cluster.call(method, withFixedParams(method, params, request) as never, request.signal, onEvent);
  // Answer `query` by means of `query2`, because only `query2` can limit its rows and cells to those that the
  // caller may read.
  const { resource, names, fields, stale, ganeti } = params as ApiMethods['query']['params'];
  const found = await cluster.call(
    'query2',
    { what: resource, names, fields, stale, ganeti },
    request.signal,
  );
  return { rows: await takePlainRows(found, request.pace), stale_ms: found.stale_ms, index: found.index };
}

function describeError(error: unknown, { access, path }: RapiRequest): ApiError {
  if (error instanceof HttpError)
    return {
      code: codes_by_status[error.status] ?? 'refused',
      message: error.message,
      next: '',
      ...infoOf(error),
    };
  const described = toApiError(error);
  if (described.code !== 'internal') return described;
  access.sessions?.deps.env.log('warn', 'API call failed', { ...path, error: (error as Error).stack });
  return { ...described, message: toHttpError(error).message, ...because('other') };
}

async function respond(request: RapiRequest, cluster: ClusterApi, response: ServerResponse): Promise<void> {
  const { sessions, caller } = request.access;
  const nodes = sessions ? endpointsOf(sessions.deps.state, response.socket?.localPort ?? 0) : [];
  const writer = new JsonWriter(response, cluster);
  function begin(): void {
    if (response.headersSent || response.destroyed) return;
    response.writeHead(200, {
      'content-type': media_type,
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
      'skein-nodes': nodes.join(','),
    });
  }
  function send(line?: object): void {
    begin();
    writer.send(line);
  }
  function sendEvent(event: unknown): void {
    try {
      request.access.recheck?.();
      send({ event });
    } catch {
      response.destroy();
    }
  }
  const beats = startTask(cluster, null, { every_ms: beat_ms, run: () => void send() });
  try {
    const result = (await call(request, cluster, sendEvent)) ?? null;
    const notice = namesAllowed(caller?.rights ?? [], 'cluster', 'read').length > 0 && request.notice?.();
    begin();
    await writer.sendPaced({ result, ...(notice && { notice }) }, request.pace);
  } catch (error) {
    const is_denial = error instanceof HttpError && [401, 403, 429].includes(error.status);
    const has_status = is_denial || error instanceof AnswerTooLarge;
    if (request.signal.aborted || (has_status && !response.headersSent)) throw error;
    send({ error: redactUrls(describeError(error, request)) });
  } finally {
    beats.stop();
  }
}

export const call_resource: Resource = {
  ...changes(
    'POST',
    '/skein/v1/calls/{method}',
    'Calls a method for the `skein` command; other programs should use the other routes',
    async ({ access: { caller } }) => {
      // Refuse the users of Ganeti's users file. Their rights are checked only by route, so this route would
      // let them call any method.
      if (caller?.kind === 'file')
        throw new HttpError(
          403,
          'Forbidden: a user of the users file cannot do this; use a token, or a user of skein user add',
        );
      return null;
    },
    { schema: () => ({ type: 'object' }), result: () => ({ type: 'string' }) },
  ),
  text_type: media_type,
  respond,
};
