/**
 * One request from its first byte to its answer: the rules for everybody (who, how much, how long), then the resource's own.
 */
import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { StateView } from '../../config/api.ts';
import { checkSize, decodeStream, parseJson, TextError } from '../../text/decode.ts';
import { input_limits } from '../../text/input-limits.ts';
import type { Env } from '../host/env.ts';
import { openEvents, sendJson } from './answer.ts';
import { type ClusterApi, toHttpError } from './cluster-api.ts';
import { errorBody, HttpError } from './http-error.ts';
import { QueryArgs, type RapiRequest } from './request.ts';
import type { Resource, SendEvent } from './resource.ts';
import { route } from './resources.ts';
import { tokenGuard } from './token-guard.ts';
import { bearerOf, needToken } from './tokens.ts';
import { identify, mayAccess, realm, type User } from './users.ts';

/** As much as the local API takes. */
/** Long before a proxy or the server's own limit takes a stream for dead. */
const beat_ms = 15_000;

export interface ServeDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'uuid' | 'wall_s'>;
  readonly cluster: ClusterApi;
  users(): Promise<ReadonlyMap<string, User>>;
  /** With all that was committed before the call: a node that is cut off believes no token. */
  state(): Promise<StateView>;
  readonly require_authentication: boolean;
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
    return parseJson(text);
  } catch (error) {
    throw error instanceof TextError ? bodyRefused(error) : new HttpError(400, 'Unable to parse JSON data');
  }
}

/** A browser sends the password that it remembers along with what another site made it ask. @throws HttpError 403 */
function refuseForeign({ method, headers }: IncomingMessage): void {
  const from = headers['sec-fetch-site'];
  if (method !== 'GET' && from !== undefined && from !== 'same-origin' && from !== 'none')
    throw new HttpError(403, 'Forbidden: the request comes from another site');
}

interface Client {
  /** null: it gave none. */
  readonly name: string | null;
  /** As far as it may ask. */
  readonly cluster: ClusterApi;
}

/** @throws HttpError 401, 403 */
async function authorize(deps: ServeDeps, { access }: Resource, header: string | undefined): Promise<Client> {
  const { cluster, env } = deps;
  if (header === undefined && access === 'any' && !deps.require_authentication)
    return { name: null, cluster };
  const text = bearerOf(header);
  if (text !== null) {
    const state = await deps.state();
    const bearer = () => ({ state, token: needToken(state, text, env.wall_s()) });
    const { name, uuid } = bearer().token;
    return { name: `token ${name} ${uuid}`, cluster: cluster.behind(tokenGuard(bearer)) };
  }
  const user = header === undefined ? null : identify(await deps.users(), header);
  if (!user) throw new HttpError(401, 'Unauthorized');
  if (!mayAccess(user, access)) throw new HttpError(403, 'Forbidden');
  return { name: user.name, cluster };
}

/**
 * A client that repeats a request under the same `Idempotency-Key` gets the job of the first time. The whole request counts:
 * a key that was used for something else by mistake keeps nothing from happening.
 */
function requestId(deps: ServeDeps, request: IncomingMessage, user: string | null, body: string): string {
  const key = request.headers['idempotency-key'];
  if (key === undefined) return deps.env.uuid();
  const parts = [key, user ?? '', request.method, request.url, body];
  return `rapi-${createHash('sha256').update(JSON.stringify(parts)).digest('hex')}`;
}

/** @param onWait called when all that is left of the request is to wait */
export async function serve(
  deps: ServeDeps,
  message: IncomingMessage,
  response: ServerResponse,
  onWait: () => void,
): Promise<void> {
  const gone = new AbortController();
  response.on('close', () => gone.abort());
  const { method = '', url = '/' } = message;
  try {
    refuseForeign(message);
    const [path = '', ...query] = url.split('?');
    const { resource, params } = route(method, path);
    const admit = () => authorize(deps, resource, message.headers.authorization);
    const { name: user, cluster } = await admit();
    const text = await readBody(message);
    const request: RapiRequest = {
      path: params,
      query: new QueryArgs(query.join('?')),
      body: parseBody(text, message.headers['content-type']),
      request_id: requestId(deps, message, user, text),
      last_event_id: message.headers['last-event-id']?.toString() ?? null,
      signal: gone.signal,
    };
    if (resource.waits || resource.events) onWait();
    const answer = await resource.answer(request, cluster);
    const { events } = resource;
    if (events) return await stream(deps, (send) => events(request, cluster, send), admit, response);
    if (user && resource.opcodes.length > 0)
      deps.env.log('info', 'job submitted through the remote API', { user, method, path, job: answer });
    if (resource.text_type) response.writeHead(200, { 'content-type': resource.text_type }).end(answer);
    else await sendJson(response, 200, answer);
  } catch (error) {
    if (gone.signal.aborted) return;
    const refusal = toHttpError(error);
    if (refusal.status === 500)
      deps.env.log('error', 'remote API request failed', { method, url, error: (error as Error).stack });
    if (response.headersSent) {
      response.destroy();
      return;
    }
    const headers: Record<string, string> = {};
    const scheme = bearerOf(message.headers.authorization) === null ? 'Basic' : 'Bearer';
    if (refusal.status === 401) headers['www-authenticate'] = `${scheme} realm="${realm}"`;
    // What is left of the request is not read. Only a body that was announced as too large is discarded, until the
    // request times out: most clients send all of it before they read the answer, and would only see EPIPE.
    const discard = refusal.status === 413 && 'content-length' in message.headers;
    if (!message.complete && !discard) headers['connection'] = 'close';
    await sendJson(response, refusal.status, errorBody(refusal), headers);
  }
}

/** @param admit asked again with every beat: a stream does not outlast the right to it */
async function stream(
  { env }: ServeDeps,
  events: (send: SendEvent) => Promise<void>,
  admit: () => Promise<unknown>,
  response: ServerResponse,
): Promise<void> {
  const { send, beat } = openEvents(response);
  const refused = Promise.withResolvers<never>();
  let cancel: () => void = () => undefined;
  const again = () => {
    beat();
    cancel = env.after(beat_ms, () => {
      admit().catch(refused.reject);
      again();
    });
  };
  again();
  try {
    await Promise.race([events(send), refused.promise]);
    response.end();
  } finally {
    cancel();
  }
}
