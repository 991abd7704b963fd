/**
 * Handles one request of the remote API from start to finish. It applies the checks that all routes share
 * (authentication, size limits and scheduling), and then calls the route's handler.
 */

import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { infoOf } from '../../../errors/error-info.ts';
import type { Env } from '../../../runtime/env.ts';
import { checkRequestJson, checkSize, decodeStream, parseJson, TextError } from '../../../text/decode.ts';
import { input_limits } from '../../../text/input-limits.ts';
import { errorBody, errorBodyWithReason, HttpError } from '../../base/api/http-error.ts';
import type { RequestCaller, RequestScheduler, ScheduledRequest } from '../../base/api/request-scheduler.ts';
import { bearerOf } from '../access/tokens.ts';
import { realm } from '../access/users.ts';
import { type Watch, type WatchDeps, watchAccess } from '../access/watch-access.ts';
import { openEvents, sendAnswer, sendJson } from './answer.ts';
import { type AuthorizeDeps, authorize, type Client } from './authorize.ts';
import { isFromPage, refuseForeign, refuseForeignOrigin, sessionSecretOf } from './browser-guards.ts';
import { toHttpError } from './cluster-api.ts';
import { maySeeSecrets } from './redacted-methods.ts';
import { QueryArgs, type RapiRequest } from './request.ts';
import { type AuditDeps, RequestAudit } from './request-audit.ts';
import { route } from './resources.ts';

export interface ServeDeps extends AuthorizeDeps, Omit<AuditDeps, 'requests'>, WatchDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'now_ms' | 'uuid' | 'wall_s'>;
  readonly requests: RequestScheduler;
  readonly notice?: RapiRequest['notice'];
}

function bodyRefused({ message, too_large }: TextError): HttpError {
  return new HttpError(too_large ? 413 : 400, `The body cannot be read: ${message}`);
}

async function readBody(request: IncomingMessage): Promise<string> {
  const announced = Number(request.headers['content-length']);
  try {
    checkSize(announced, input_limits.request);
    return await decodeStream(request, input_limits.request);
  } catch (error) {
    throw error instanceof TextError ? bodyRefused(error) : error;
  }
}

function parseBody(text: string, type: string | undefined): unknown {
  if (text === '') return undefined;
  if (type?.toLowerCase() !== 'application/json') throw new HttpError(415, 'Unsupported Media Type');
  try {
    checkRequestJson(text);
    return parseJson(text);
  } catch (error) {
    throw error instanceof TextError ? bodyRefused(error) : new HttpError(400, 'Unable to parse JSON data');
  }
}

/**
 * Returns the request's ID. A client that repeats a request with the same `Idempotency-Key` gets the job of
 * the first attempt. The ID covers the whole request, so a key that is reused by mistake for a different
 * request does not suppress it.
 */
function requestId(deps: ServeDeps, request: IncomingMessage, user: string | null, body: string): string {
  const key = request.headers['idempotency-key'];
  if (key === undefined) return deps.env.uuid();
  const parts = [key, user ?? '', request.method, request.url, body];
  return `rapi-${createHash('sha256').update(JSON.stringify(parts)).digest('hex')}`;
}

/**
 * Turns 502 and 504 into 503, which means "try again", for a request with a session. Only Ganeti's clients
 * expect 502 while there is no leader.
 */
function toSessionError(error: unknown): HttpError {
  const refusal = toHttpError(error);
  return refusal.status === 502 || refusal.status === 504
    ? new HttpError(503, refusal.message, { info: infoOf(refusal) })
    : refusal;
}

function schedulerCaller({ name, caller }: Client, message: IncomingMessage): RequestCaller {
  if (caller === null) return { key: `address ${message.socket.remoteAddress}`, is_admin: false };
  return { key: `${caller.kind} ${name}`, is_admin: maySeeSecrets(caller.rights) };
}

/**
 * @param onAdmitted Is called once the caller is authenticated and the scheduler counts the request, as in
 * progress or as waiting.
 */
export async function serve(
  deps: ServeDeps,
  message: IncomingMessage,
  response: ServerResponse,
  onAdmitted: () => void,
): Promise<void> {
  const gone = new AbortController();
  response.on('close', () => gone.abort());
  const { method = '', url = '/' } = message;
  const [path = '', ...query] = url.split('?');
  let of_session = sessionSecretOf(message) !== null;
  let streamed = false;
  let scheduled: ScheduledRequest | null = null;
  const audit = new RequestAudit(deps, message);
  try {
    refuseForeign(message);
    const { resource, params } = route(method, path);
    audit.route = resource;
    audit.objects = Object.values(params);
    if (resource.login || resource.before_login) refuseForeignOrigin(message);
    of_session ||= resource.own_account === true;
    if (of_session) response.setHeader('cache-control', 'no-store');
    response.setHeader('x-content-type-options', 'nosniff');
    const admit = () => authorize(deps, resource, message);
    const client = await admit();
    const user = client.name;
    scheduled = deps.requests.open(schedulerCaller(client, message), gone.signal);
    onAdmitted();
    const { pace, caller } = scheduled;
    const cluster = audit.admitted(client).paced({ pace, caller });
    streamed = resource.binary === true;
    // The body is read only when the request has a slot, so that the queue holds little memory.
    if (scheduled.is_queued) await pace();
    const text = streamed ? '' : await readBody(message);
    await pace();
    // Check the credentials again, because the body may have taken long to arrive.
    client.recheck();
    const request: RapiRequest = {
      path: params,
      query: new QueryArgs(query.join('?')),
      body: streamed
        ? message.iterator({ destroyOnReturn: false })
        : parseBody(text, message.headers['content-type']),
      request_id: requestId(deps, message, user, text),
      last_event_id: message.headers['last-event-id']?.toString() ?? null,
      signal: gone.signal,
      pace,
      stale_ms: client.stale_ms,
      notice: deps.notice,
      access: {
        client: user,
        recheck: client.recheck,
        sessions: deps.sessions,
        caller: client.caller,
        address: message.socket.remoteAddress ?? '',
        headers: message.headers,
        setHeader: (name, value) => response.setHeader(name, value),
        noteLogin: (outcome) => {
          audit.login = outcome;
        },
      },
    };
    audit.body = request.body;
    if (resource.waits || resource.events || resource.respond) scheduled.mayIdle();
    const answer = await resource.answer(request, cluster);
    const { events, respond } = resource;
    const watch = { client, admit, beat: () => undefined };
    if (respond) return await stream(deps, watch, () => respond(request, cluster, response), response);
    await audit.succeeded(answer);
    if (events) {
      const { send, beat } = openEvents(response);
      return await stream(deps, { ...watch, beat }, () => events(request, cluster, send), response);
    }
    if (user && resource.opcodes.length > 0)
      deps.env.log('info', 'job submitted through the remote API', { user, method, path, job: answer });
    if (resource.text_type) response.writeHead(200, { 'content-type': resource.text_type }).end(answer);
    else await sendAnswer(response, answer, deps.env, pace);
  } catch (error) {
    if (!response.headersSent) void audit.failed(error);
    if (gone.signal.aborted) return;
    const refusal = of_session ? toSessionError(error) : toHttpError(error);
    if (refusal.status === 500)
      deps.env.log('error', 'remote API request failed', {
        method,
        url: path,
        error: (error as Error).stack,
      });
    if (response.headersSent) {
      response.destroy();
      return;
    }
    const headers: Record<string, string> = { ...refusal.extras.headers };
    const scheme = bearerOf(message.headers.authorization) === null ? 'Basic' : 'Bearer';
    // The web interface does not get this header, because the browser would show its own login dialog.
    if (refusal.status === 401 && !of_session && !isFromPage(message))
      headers['www-authenticate'] = `${scheme} realm="${realm}"`;
    // Normally the rest of the request is not read, and the connection is closed. An upload, or a body that
    // was announced as too large, is instead read and discarded until the request times out. Most clients
    // send the whole body before they read the answer, and would otherwise only see EPIPE.
    const discard = streamed || (refusal.status === 413 && 'content-length' in message.headers);
    if (streamed) message.resume();
    if (!message.complete && !discard) headers['connection'] = 'close';
    // Add the machine-readable `reason` to the error only for Skein's own routes and for the web interface,
    // which needs it on any route. Ganeti's clients expect exactly Ganeti's keys.
    const takes_reason = message.url?.startsWith('/skein/') || isFromPage(message);
    const body = takes_reason ? errorBodyWithReason(refusal) : errorBody(refusal);
    await sendJson(response, refusal.status, body, headers);
  } finally {
    scheduled?.close();
  }
}

/** Runs `write`, and aborts it as soon as the caller loses the right to the stream. */
async function stream(
  deps: ServeDeps,
  watch: Omit<Watch, 'onLost'>,
  write: () => Promise<void>,
  response: ServerResponse,
): Promise<void> {
  const refused = Promise.withResolvers<never>();
  // Abort only a response that has begun. A short call may finish, because it may be the very change that
  // ends the right, and an error status would wrongly say that it did not run.
  const onLost = (error: unknown): void => void (response.headersSent && refused.reject(error));
  const stop = watchAccess(deps, { ...watch, onLost });
  try {
    await Promise.race([write(), refused.promise]);
    response.end();
  } finally {
    stop();
  }
}
