/** A request as resources see it, and Ganeti's rules for its arguments. */

import type { IncomingHttpHeaders } from 'node:http';
import { HttpError, shortened } from '../../base/api/http-error.ts';
import type { Pace } from '../../base/api/request-scheduler.ts';
import type { Caller } from '../access/caller.ts';
import type { Sessions } from '../access/sessions.ts';

export type Dict = Readonly<Record<string, unknown>>;

export interface RapiRequest {
  /** What stood in the places of the resource's path. */
  readonly path: Readonly<Record<string, string>>;
  readonly query: QueryArgs;
  /** Parsed; undefined: there was none. */
  readonly body: unknown;
  /** The same for every repetition of this request by its client. */
  readonly request_id: string;
  /** Of a client that resumes a stream of events; null: it does not. */
  readonly last_event_id: string | null;
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal;
  /** Long work calls this in its loops (request-scheduler.ts). */
  readonly pace: Pace;
  /**
   * The age of the local replica if the credentials were checked against it (see `stale_ok`); otherwise null.
   */
  readonly stale_ms: number | null;
  /** Returns what the user of a command should know about the cluster, or an empty text. */
  readonly notice?: (() => string) | undefined;
  /** For the routes that deal with the caller's session and rights. */
  readonly access: {
    readonly sessions: Sessions | undefined;
    /** Null if the request has no credentials. */
    readonly caller: Caller | null;
    /** Identifies the caller, also among earlier ones of the same name. */
    readonly client?: string | null;
    /** The client's IP address. */
    readonly address: string;
    readonly headers?: IncomingHttpHeaders;
    /** @throws HttpError if the credentials have ended, or the rights have changed */
    recheck?(): void;
    setHeader(name: string, value: string): void;
    /**
     * A login route tells the audit trail whom it has logged in. It passes `failed` if it refuses the login
     * without throwing.
     */
    noteLogin?(outcome: { readonly user: string } | 'failed'): void;
  };
}

export class QueryArgs {
  readonly #params: URLSearchParams;

  constructor(text: string) {
    this.#params = new URLSearchParams(text);
  }

  has(name: string): boolean {
    return this.#params.has(name);
  }

  /** Booleans are integers, as Ganeti wants them. */
  flag(name: string): boolean {
    const text = this.#params.get(name);
    if (text === null) return false;
    if (!/^[+-]?\d{1,9}$/.test(text))
      throw new HttpError(
        400,
        `Invalid value for the '${name}' parameter: ${shortened(text)}, expected 0 or 1`,
      );
    return Number(text) !== 0;
  }

  text(name: string): string | null {
    return this.#params.get(name);
  }

  needText(name: string): string {
    const text = this.#params.get(name);
    if (!text) throw new HttpError(400, `Missing the required '${name}' parameter`);
    return text;
  }

  all(name: string): readonly string[] {
    return this.#params.getAll(name);
  }

  /** Separated by commas; null: not given. */
  list(name: string): readonly string[] | null {
    const text = this.#params.get(name);
    return text === null ? null : text.split(',').filter((item) => item !== '');
  }
}

export function isDict(value: unknown): value is Dict {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** No body is an empty one. */
export function dictBody(body: unknown): Dict {
  if (body === undefined || body === null) return {};
  if (isDict(body)) return body;
  throw new HttpError(400, `Body contents: found ${shortened(body)}, expected an object`);
}
