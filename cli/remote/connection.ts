/**
 * The connection to a remote cluster. It keeps a list of the cluster's nodes, and sends each request to the
 * first node that can answer.
 */

import type { IncomingMessage } from 'node:http';
import { Agent } from 'node:https';
import { sendRequest } from '../../src/drivers/outbound/request.ts';
import { receivedInfo } from '../../src/errors/received.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { decodeStream } from '../../src/text/decode.ts';
import { input_limits } from '../../src/text/input-limits.ts';
import {
  credentialHeaders,
  endpointUrl,
  isLoopback,
  originsOf,
  type RemoteSettings,
  trustOf,
} from './settings.ts';
import { unescapeHtml } from './unescape.ts';

export interface OpenOptions {
  /** Bytes are sent as they are, and anything else as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /**
   * Whether the request may be retried on another node although the first node may have received it. The
   * default is true for GET.
   */
  readonly repeatable?: boolean;
  /** If set, the request is sent only to this node. */
  readonly origin?: string;
  /** How long to wait for the response to begin. */
  readonly timeout_ms?: number;
}

/** The error for a request that a node has answered with an HTTP error status. */
export class Refusal extends ApiCallError {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
  constructor(status: number, body: Refusal['body'], message: string, next: string) {
    super(
      status === 400 ? 'invalid' : status === 502 || status === 503 ? 'no-quorum' : 'refused',
      message,
      next,
      receivedInfo(body, String(body['message'])),
    );
    this.status = status;
    this.body = body;
  }
}

const connect_timeout_ms = 4_000;
/**
 * How long to wait for an answer by default. It must exceed the ten seconds that a node may wait for a leader
 * before it accepts or refuses the credentials.
 */
const answer_timeout_ms = 15_000;
/** How long one request may search for a node that answers. No further node is tried after this time. */
const search_timeout_ms = 45_000;
const max_learned_nodes = 16;
const wrong_name_advice = "connect with a name or address that the server's certificate lists";

export class RemoteConnection {
  readonly settings: RemoteSettings;
  /** The pool of reusable connections. An idle connection is dropped soon, because its node may have died. */
  readonly #pool = new Agent({ keepAlive: true, timeout: 1_000 });
  #origins: readonly string[];
  /** The origin (`https://HOST:PORT`) of the node that answered last, even if it refused the request. */
  last_reached: string | null = null;

  /** @throws Error if a setting is invalid */
  constructor(settings: RemoteSettings) {
    this.settings = settings;
    this.#origins = originsOf(settings);
  }

  /** The origin of the node that is tried first. After a successful request, it is the node that answered. */
  get origin(): string {
    return this.#origins[0]!;
  }

  /** Moves a node that has failed to the end of the list. */
  avoid(origin: string): void {
    this.#origins = [...this.#origins.filter((other) => other !== origin), origin];
    this.settings.remember?.(this.#origins);
  }

  /**
   * Resolves with a successful response as soon as its headers arrive. The caller must read or destroy it.
   * @throws ApiCallError
   */
  async open(method: string, path: string, options: OpenOptions = {}): Promise<IncomingMessage> {
    const { repeatable = method === 'GET', signal } = options;
    const deadline_ms = performance.now() + search_timeout_ms;
    const failures: ApiCallError[] = [];
    for (const origin of options.origin ? [options.origin] : this.#origins) {
      try {
        const response = await this.#ask(origin, method, path, options);
        this.#learn(origin, response.headers['skein-nodes']?.toString());
        return response;
      } catch (error) {
        signal?.throwIfAborted();
        if (!(error instanceof ApiCallError) || error.code === 'refused' || error.code === 'invalid')
          throw error;
        this.avoid(origin);
        if (error.code === 'unknown-outcome' && !repeatable) throw error;
        failures.push(error);
        if (performance.now() > deadline_ms) break;
      }
    }
    const worst = (['unknown-outcome', 'no-quorum'] as const).find((code) =>
      failures.some((one) => one.code === code),
    );
    const reasons = failures.map(({ message }) => message).join('; ');
    const of_ca = this.settings.name
      ? 'skein remote fingerprint on a host; if the CA was replaced, remove the remote and add it again'
      : 'skein remote fingerprint --pem on a host, and name a file with its output in SKEIN_CA_FILE';
    const next =
      failures.find((one) => one.next === wrong_name_advice)?.next ??
      (/certificate/.test(reasons) ? of_ca : 'check the network, or run skein status on a host');
    throw new ApiCallError(worst ?? 'unavailable', `no node of the cluster can answer (${reasons})`, next);
  }

  async json<T>(method: string, path: string, options?: OpenOptions): Promise<T> {
    return (await readJson(await this.open(method, path, options))) as T;
  }

  async #ask(origin: string, method: string, path: string, options: OpenOptions): Promise<IncomingMessage> {
    const { body, signal, timeout_ms = answer_timeout_ms } = options;
    const url = new URL(origin + path);
    const bytes = body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body) ?? '');
    const slow = new AbortController();
    const limit = (ms: number): NodeJS.Timeout =>
      setTimeout(() => slow.abort(`no answer within ${ms / 1000} s`), ms);
    let timer = limit(connect_timeout_ms);
    let is_connected = false;
    try {
      const response = await sendRequest(url, {
        method,
        body: bytes,
        pool: this.#pool,
        ...trustOf(this.settings),
        headers: {
          'content-type': bytes === body ? 'application/octet-stream' : 'application/json',
          'content-length': String(bytes.length),
          ...credentialHeaders(this.settings),
          ...options.headers,
        },
        signal: signal ? AbortSignal.any([slow.signal, signal]) : slow.signal,
        onConnected() {
          is_connected = true;
          clearTimeout(timer);
          timer = limit(timeout_ms);
        },
      });
      this.last_reached = origin;
      if (response.statusCode === 200) return response;
      throw this.#refusalOf(url, response.statusCode ?? 0, await readJson(response).catch(() => null));
    } catch (error) {
      if (error instanceof ApiCallError) throw error;
      const reason = `${url.host}: ${slow.signal.reason ?? (error as Error).message}`;
      if (is_connected) throw connectionLost(reason);
      const cause = (error as Error).cause as NodeJS.ErrnoException | undefined;
      const is_wrong_name = cause?.code === 'ERR_TLS_CERT_ALTNAME_INVALID';
      throw new ApiCallError('unavailable', reason, is_wrong_name ? wrong_name_advice : '');
    } finally {
      clearTimeout(timer);
    }
  }

  #refusalOf({ host, pathname }: URL, status: number, answer: unknown): ApiCallError {
    const body = Object(answer) as Refusal['body'];
    // This error is a timeout or comes from a proxy, which may already have forwarded the request. The
    // outcome is therefore unknown.
    if (body['code'] !== status || status === 504) return connectionLost(`${host}: HTTP status ${status}`);
    if (status === 404 && pathname.startsWith('/skein/v1/calls/'))
      return new ApiCallError(
        'unavailable',
        `${host}: its version of Skein is too old for remote commands`,
        '',
      );
    const { name, token, session } = this.settings;
    const text = unescapeHtml(String(body['message']));
    // A member gets this status for every name that is not in their projects, usually a mistyped one.
    const info = receivedInfo(body, text);
    if (status === 403 && info.reason === 'not-found')
      return new Refusal(
        status,
        body,
        text.replace(/^Forbidden: /, ''),
        info.fields.kind === 'instance' ? 'skein instance list' : 'skein project info',
      );
    const message = text.replace(/^Forbidden: /, 'permission denied: ');
    if (status !== 401)
      return new Refusal(
        status,
        body,
        status >= 500 ? `${host}: ${message}` : message,
        status === 403 ? 'skein remote info to see your rights' : '',
      );
    const why = token
      ? 'the token is wrong, expired or revoked'
      : session
        ? 'your login has ended'
        : message.replace(/^Unauthorized$/, 'you are not logged in');
    return new Refusal(status, body, why, name ? `skein remote login ${name}` : 'other credentials');
  }

  /**
   * Moves the node that answered to the front, and learns the other nodes that it advertises. They are used
   * only if the settings name a CA to trust, because nothing else would prove that an address belongs to this
   * cluster.
   */
  #learn(origin: string, advertised: string | undefined): void {
    const { ca, endpoints, remember } = this.settings;
    const nodes = (advertised ?? '')
      .split(',')
      .flatMap((node) => URL.parse(`https://${node}`)?.origin ?? [])
      // If the cluster is reached through a tunnel on a loopback address, the advertised addresses belong to
      // another network.
      .filter((node) => isLoopback(node) === isLoopback(origin));
    const others =
      ca && nodes.length > 0
        ? [...endpoints.map((endpoint) => endpointUrl(endpoint).origin), ...nodes.slice(0, max_learned_nodes)]
        : this.#origins;
    this.#origins = [...new Set([origin, ...others])];
    remember?.(this.#origins);
  }
}

export const connectionLost = (reason: string): ApiCallError =>
  new ApiCallError(
    'unknown-outcome',
    `the connection was lost (${reason})`,
    'check whether the command took effect before you repeat it',
  );

export async function readJson(response: IncomingMessage): Promise<unknown> {
  const timer = setTimeout(() => response.destroy(), answer_timeout_ms);
  try {
    return JSON.parse(await decodeStream(response, input_limits.cluster_file));
  } catch {
    throw connectionLost('the answer is incomplete, or is not from Skein');
  } finally {
    clearTimeout(timer);
  }
}
