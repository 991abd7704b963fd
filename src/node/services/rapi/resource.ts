/**
 * Defines the routes of the remote API, which are called resources. Each has an HTTP method, a path, an
 * access level and a handler. The server, the OpenAPI description at `/skein/v1/openapi.json` and the tests
 * all read the same table of resources.
 */
import type { ServerResponse } from 'node:http';
import type { OpInput } from '../../../config/model.ts';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { paramsOf } from '../../../ops/params.ts';
import { HttpError } from '../../base/api/http-error.ts';
import type { RouteAccess } from '../access/users.ts';
import { bodyOf } from './body-schema.ts';
import type { ClusterApi } from './cluster-api.ts';
import { type Dict, dictBody, QueryArgs, type RapiRequest } from './request.ts';

export type Method = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface Resource extends RouteAccess {
  readonly method: Method;
  /** The path pattern. `{name}` stands for a name or a UUID, and `{#id}` for a number. */
  readonly path: string;
  /** The summary in the OpenAPI description. */
  readonly about: string;
  readonly query: readonly string[];
  /** The opcodes of the job that the route submits. The list is empty if it submits none. */
  readonly opcodes: readonly string[];
  /** The JSON Schema of the request body. Undefined if the route reads no body. */
  readonly schema?: () => object;
  /** The request body is not JSON, and `request.body` yields the bytes as they arrive. */
  readonly binary?: true;
  /** The route changes nothing although it is no GET, so the audit trail treats it like one. */
  readonly only_reads?: true;
  /** The audit trail records the request as the opening of this kind of console. */
  readonly opens_console?: 'serial' | 'vnc' | 'spice';
  /** The JSON Schema of the answer. If it is undefined, the answer is a job ID. */
  readonly result?: () => object;
  answer(request: RapiRequest, cluster: ClusterApi): Promise<unknown>;
  /**
   * The route mostly waits and does little work, so it does not count against the limit on concurrent
   * requests.
   */
  readonly waits?: true;
  /** The answer is text of this media type instead of JSON. */
  readonly text_type?: string;
  /**
   * Sends server-sent events until the client disconnects. If this is set, `answer` only checks that the
   * stream may begin.
   */
  readonly events?: (request: RapiRequest, cluster: ClusterApi, send: SendEvent) => Promise<void>;
  /**
   * Like `events`, but it writes the response itself, which the server then ends. If it rejects after it has
   * sent the headers, the connection is broken off. Only the methods that it calls are recorded in the audit
   * trail.
   */
  readonly respond?: (request: RapiRequest, cluster: ClusterApi, response: ServerResponse) => Promise<void>;
}

export type SendEvent = (event: {
  readonly id?: string;
  readonly type: string;
  readonly data: unknown;
}) => void;

export function get(
  path: string,
  about: string,
  answer: Resource['answer'],
  more: Partial<Pick<Resource, 'access' | 'query' | 'schema'>> & Required<Pick<Resource, 'result'>>,
): Resource {
  return { method: 'GET', path, access: 'any', query: [], opcodes: [], ...more, about, answer };
}

/** A route that changes something without a job. */
export function changes(method: Method, ...route: Parameters<typeof get>): Resource {
  return { ...get(...route), method, access: 'write' };
}

export interface Submission {
  readonly opcode: string;
  readonly about: string;
  readonly query?: readonly string[];
  /**
   * Returns the opcode parameters that come from the path and the query string. The body may not set them
   * again.
   */
  readonly fixed: (request: RapiRequest) => Dict;
  /** Whether the body holds further parameters of the opcode. Otherwise it is ignored. */
  readonly body?: boolean;
  /** Maps alternative names that the body may use to the opcode's parameter names. */
  readonly renamed?: Readonly<Record<string, string>>;
}

/**
 * An empty request for finding out the names of the fixed parameters, which are the same in every request.
 */
const blank = { path: {}, query: new QueryArgs('') } as RapiRequest;

/** Builds a route that submits a job with one opcode and returns the job's ID. */
export function submits(method: Method, path: string, given: Submission): Resource {
  const { opcode, about, query = [], fixed, body = false, renamed = {} } = given;
  const source = sourceOf(path);
  const own = (request: RapiRequest) => ({
    ...fixed(request),
    ...(query.includes('dry-run') ? dryRun(request) : {}),
  });
  return {
    method,
    path,
    access: 'write',
    about,
    query: [...query, 'reason'],
    opcodes: [opcode],
    ...(body && { schema: () => bodyOf(opcode, Object.keys(own(blank)), renamed) }),
    answer: (request, cluster) => {
      const rest = body ? dictBody(request.body) : {};
      return cluster.submit(request, source, [fillOpcode(opcode, rest, own(request), renamed)]);
    },
  };
}

/**
 * Returns Ganeti's name for the handler of a path, which is recorded in a job as its source. For example,
 * `/2/instances/{name}/startup` is `instances_name_startup`.
 */
export function sourceOf(path: string): string {
  return path
    .replace(/^\/2\//, '')
    .replace(/[{}#]/g, '')
    .replaceAll('/', '_');
}

const dryRun = ({ query }: RapiRequest) => ({ dry_run: query.flag('dry-run') });

/** The required parameters that accept null. */
function requiredNullables(opcode: string): readonly string[] {
  const known = opcodes.get(opcode);
  return Object.entries(known ? paramsOf(known, {}) : {})
    .filter(([, param]) => param.required && param.read(null) === null)
    .map(([name]) => name);
}

/**
 * Builds an opcode from a request body and the fixed parameters. A parameter that is null counts as omitted,
 * unless it is required and accepts null.
 */
export function fillOpcode(
  opcode: string,
  body: Dict,
  fixed: Dict,
  renamed: Readonly<Record<string, string>> = {},
): OpInput {
  const params = new Map<string, unknown>();
  const kept_nulls = Object.values(body).includes(null) ? requiredNullables(opcode) : [];
  for (const [key, value] of Object.entries(body)) {
    const name = Object.hasOwn(renamed, key) ? renamed[key]! : key;
    if (name !== key && Object.hasOwn(body, name))
      throw new HttpError(400, `Parameter '${key}' was renamed to '${name}', but both are specified`);
    if (Object.hasOwn(fixed, name) || name === 'reason' || name === 'OP_ID')
      throw new HttpError(400, `Can't overwrite static parameters '${name}'`);
    if (value !== null || kept_nulls.includes(name)) params.set(name, value);
  }
  for (const [key, value] of Object.entries(fixed)) if (value !== null) params.set(key, value);
  return { ...Object.fromEntries(params), OP_ID: opcode };
}
