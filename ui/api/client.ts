/** Calls the remote API of the node that served the page. */

import { infoOf, withInfo } from '../../src/errors/error-info.ts';
import { failureText } from '../../src/text/terms.ts';

export class ApiError extends Error {
  /** The HTTP status, or 0 if the node did not answer. */
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
  constructor(status: number, message: string, body = {}) {
    super(message);
    this.body = body;
    this.status = status;
    withInfo(this, infoOf(body));
  }

  /** Whether the same request may succeed soon, for example after an election. */
  get temporary(): boolean {
    return [0, 502, 503, 504].includes(this.status);
  }
}

/** The session module sets these, so that this module does not depend on it. */
export const credentials = { csrf_token: '', onRejected: (_url: string): void => undefined };

/** Emits `answer` for each response of the node, including errors. */
export const answers = new EventTarget();

const timeout_ms = 30_000;
const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', '#x27': "'" };

/** A template tag that URL-encodes the values in a path. */
export const path = (parts: TemplateStringsArray, ...values: readonly (string | number)[]): string =>
  String.raw({ raw: parts }, ...values.map(encodeURIComponent));

async function errorOf(response: Response): Promise<ApiError> {
  const body = await response.json().catch(() => ({}));
  // The API escapes messages for HTML, as Ganeti's does. Here they are only ever shown as text.
  const text = String(body.message ?? response.statusText).replace(
    /&(amp|lt|gt|quot|#x27);/g,
    (_, name: string) => entities[name]!,
  );
  return new ApiError(response.status, failureText(text), body);
}

/** Returns a successful response. @throws ApiError */
export async function request(url: string, init: RequestInit): Promise<Response> {
  const headers = { 'x-csrf-token': credentials.csrf_token, ...init.headers };
  const response = await fetch(url, { cache: 'no-store', ...init, headers }).catch(() => {
    throw new ApiError(0, `The node ${location.host} does not answer.`);
  });
  // A reverse proxy answers for a dead node with an error page of its own, while the node's errors are JSON.
  if (response.status < 500 || response.headers.get('content-type')?.includes('json'))
    answers.dispatchEvent(new Event('answer'));
  if (response.ok) return response;
  if (response.status === 401 || (response.status === 403 && init.method !== 'GET'))
    credentials.onRejected(url);
  throw await errorOf(response);
}

/** Sends one request, without retries. @throws ApiError */
export async function send<T>(
  method: string,
  url: string,
  body?: unknown,
  headers: Readonly<Record<string, string>> = {},
): Promise<T> {
  const response = await request(url, {
    method,
    headers: body === undefined ? headers : { ...headers, 'content-type': 'application/json' },
    body: body === undefined ? null : JSON.stringify(body),
    signal: AbortSignal.timeout(timeout_ms),
  });
  return response.json().catch(() => {
    throw new ApiError(0, `The answer from ${location.host} was cut off.`);
  });
}

export const get = <T>(url: string): Promise<T> => send('GET', url);

/** Returns one object for each result of `/2/query`. A field without a value is null. */
export async function query<Row>(
  kind: string,
  fields: readonly (keyof Row & string)[],
  filter: readonly unknown[] | null = null,
): Promise<Row[]> {
  type Answer = { data: [status: number, value: unknown][][] };
  const { data } = await send<Answer>('PUT', path`/2/query/${kind}?native=1`, { fields, qfilter: filter });
  return data.map((row) => Object.fromEntries(fields.map((name, at) => [name, row[at]?.[1] ?? null])) as Row);
}

export const sleep = (delay_ms: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, delay_ms));
