/**
 * A client of the remote API for workstations. It moves on to the next node when one fails or has no leader.
 */

import { randomUUID } from 'node:crypto';
import { Agent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { sendRequest } from '../../src/drivers/outbound/request.ts';
import { type ErrorInfo, withInfo } from '../../src/errors/error-info.ts';
import { receivedInfo } from '../../src/errors/received.ts';
import { decodeStream } from '../../src/text/decode.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import { credentialHeaders, originsOf, type RemoteSettings, trustOf } from './settings.ts';
import { unescapeHtml } from './unescape.ts';

export class RemoteError extends Error {
  /**
   * The HTTP status with which Skein refused the request. It is null if no node answered, in which case a
   * change may or may not have been made.
   */
  readonly status: number | null;
  constructor(message: string, status: number | null, info?: ErrorInfo) {
    super(message);
    withInfo(this, info);
    this.name = 'RemoteError';
    this.status = status;
  }
}

export interface RequestOptions {
  readonly body?: unknown;
  readonly signal?: AbortSignal | undefined;
}

export interface RemoteClient {
  /**
   * Sends a request, and retries it on other nodes. Every attempt has the same `Idempotency-Key`, so a job is
   * submitted only once.
   * @throws RemoteError
   */
  request<T = unknown>(method: string, path: string, options?: RequestOptions): Promise<T>;
}

type Attempt = { readonly value: unknown } | { readonly failure: string; readonly may_pass: boolean };

const connect_timeout_ms = 5_000;
/**
 * How long to wait for an answer. It must exceed the half minute that a node may wait for a leader before it
 * answers.
 */
const answer_timeout_ms = 40_000;
const retry_pause_ms = 500;
const transient_statuses = new Set([408, 429, 502, 503, 504]);
/**
 * Connections are reused, because a TLS handshake costs more than most requests. An idle connection is
 * dropped soon, because its node may have died.
 */
const pool = new Agent({ keepAlive: true, timeout: 1_000 });

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/**
 * Interprets a response, and accepts an error only if its body has Skein's format. A 404 from a proxy or
 * another server must not be taken to mean that an object no longer exists.
 */
function readAnswer(status: number, text: string): Attempt {
  const value = parsed(text);
  if (status >= 200 && status < 300 && value !== undefined) return { value };
  const { code, message, explain } = (value ?? {}) as Record<string, unknown>;
  const may_pass = transient_statuses.has(status);
  if (code !== status || typeof explain !== 'string')
    return { failure: `the answer, with HTTP status ${status}, is not from Skein's API`, may_pass };
  const failure = unescapeHtml(String(message));
  if (may_pass) return { failure, may_pass };
  // For status 401, the API sends Ganeti's message, which does not mention the token. Use a clearer one.
  if (status === 401) throw new RemoteError('the token is missing, wrong, expired or revoked', status);
  throw new RemoteError(failure, status, receivedInfo(value, failure));
}

async function attempt(
  url: URL,
  settings: RemoteSettings,
  { method, key, body, signal }: RequestOptions & { readonly method: string; readonly key: string },
): Promise<Attempt> {
  const slow = new AbortController();
  const timers = [connect_timeout_ms, answer_timeout_ms].map((ms) =>
    setTimeout(() => slow.abort(`it did not answer within ${ms / 1000} s`), ms),
  );
  const json = body === undefined ? '' : JSON.stringify(body);
  const headers = {
    'idempotency-key': key,
    'content-type': 'application/json',
    'content-length': String(Buffer.byteLength(json)),
    ...credentialHeaders(settings),
  };
  try {
    const response = await sendRequest(url, {
      method,
      headers,
      pool,
      body: json,
      ...trustOf(settings),
      signal: AbortSignal.any([slow.signal, ...(signal ? [signal] : [])]),
      onSent: () => clearTimeout(timers[0]),
    });
    return readAnswer(response.statusCode ?? 0, await decodeStream(response, input_limits.cluster_file));
  } catch (error) {
    signal?.throwIfAborted();
    if (error instanceof RemoteError && error.status === 401 && settings.name)
      throw new RemoteError(`the login has ended: run skein remote login ${settings.name}`, 401);
    if (error instanceof RemoteError) throw error;
    const failure = slow.signal.aborted ? String(slow.signal.reason) : (error as Error).message;
    return { failure, may_pass: !/certificate|ENOTFOUND/.test(failure) };
  } finally {
    timers.forEach(clearTimeout);
  }
}

/**
 * Creates a client for the cluster that the settings describe.
 * @throws Error if a setting is invalid
 */
export function createRemoteClient(settings: RemoteSettings): RemoteClient {
  const { timeout_ms = 120_000 } = settings;
  let urls = originsOf(settings).map((origin) => new URL(origin));
  return {
    async request<T>(method: string, path: string, options: RequestOptions = {}): Promise<T> {
      const deadline_ms = performance.now() + timeout_ms;
      const call = { ...options, method, key: randomUUID() };
      for (;;) {
        const failures: string[] = [];
        let may_pass = false;
        for (const url of urls) {
          const result = await attempt(new URL(`${url.origin}${path}`), settings, call);
          if ('value' in result) return result.value as T;
          // Move the failed node to the end of the list, so that later requests do not wait for it first.
          urls = [...urls.filter((other) => other !== url), url];
          failures.push(`${url.host}: ${result.failure}`);
          may_pass ||= result.may_pass;
        }
        if (!may_pass || performance.now() >= deadline_ms)
          throw new RemoteError(`cannot use the cluster's API (${failures.join('; ')})`, null);
        await sleep(retry_pause_ms, undefined, { signal: options.signal });
      }
    },
  };
}
