/** The request object that the routes of the remote API get, and Ganeti's rules for parsing its arguments. */

import type { IncomingHttpHeaders } from 'node:http';
import { HttpError, shortened } from '../../base/api/http-error.ts';
import type { Pace } from '../../base/api/request-scheduler.ts';
import type { Caller } from '../access/caller.ts';
import type { Sessions } from '../access/sessions.ts';

export type Dict = Readonly<Record<string, unknown>>;

export interface RapiRequest {
  /** The values of the placeholders in the route's path. */
  readonly path: Readonly<Record<string, string>>;
  readonly query: QueryArgs;
  /** The parsed body, or undefined if there was none. */
  readonly body: unknown;
  /** An ID that stays the same when the client repeats this request. */
  readonly request_id: string;
  /**
   * The ID of the last event that a client has received if it resumes an event stream, and otherwise null.
   */
  readonly last_event_id: string | null;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
  /** Long-running work calls this in its loops to yield to other requests (request-scheduler.ts). */
  readonly pace: Pace;
  /**
   * The age of the local copy of the state if the credentials were checked against it (see `stale_ok`), and
   * otherwise null.
   */
  readonly stale_ms: number | null;
  /** Returns a notice about the cluster for the user of a command, or '' if there is none. */
  readonly notice?: (() => string) | undefined;
  /** For the routes that deal with the caller's session and rights. */
  readonly access: {
    readonly sessions: Sessions | undefined;
    /** Null if the request has no credentials. */
    readonly caller: Caller | null;
    /** Identifies the caller, and distinguishes it from earlier users or tokens that had the same name. */
    readonly client?: string | null;
    /** The client's IP address. */
    readonly address: string;
    readonly headers?: IncomingHttpHeaders;
    /** @throws HttpError if the credentials are no longer valid, or the rights have changed. */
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

  /** Reads a boolean argument. As in Ganeti, it must be given as an integer. */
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

  /** Reads a comma-separated list. Returns null if the argument is missing. */
  list(name: string): readonly string[] | null {
    const text = this.#params.get(name);
    return text === null ? null : text.split(',').filter((item) => item !== '');
  }
}

export function isDict(value: unknown): value is Dict {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Returns the body as an object. A missing body counts as an empty object. */
export function dictBody(body: unknown): Dict {
  if (body === undefined || body === null) return {};
  if (isDict(body)) return body;
  throw new HttpError(400, `Body contents: found ${shortened(body)}, expected an object`);
}
