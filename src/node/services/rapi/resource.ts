/**
 * Resources are rows of a table: a method, a path, who may, and how the answer comes about. The server, the
 * description at `/skein/v1/openapi.json` and the tests all read the same table.
 */
import type { ServerResponse } from 'node:http';
import type { OpInput } from '../../../config/model.ts';
import { HttpError } from '../../base/api/http-error.ts';
import type { RouteAccess } from '../access/users.ts';
import { bodyOf } from './body-schema.ts';
import type { ClusterApi } from './cluster-api.ts';
import { type Dict, dictBody, QueryArgs, type RapiRequest } from './request.ts';

export type Method = 'GET' | 'PUT' | 'POST' | 'DELETE';

export interface Resource extends RouteAccess {
  readonly method: Method;
  /** `{name}` stands for a name or a UUID, `{#id}` for a number. */
  readonly path: string;
  /** For the description. */
  readonly about: string;
  readonly query: readonly string[];
  /** The opcodes that a job is made of. */
  readonly opcodes: readonly string[];
  /** JSON Schema of its body. Absent: it reads none. */
  readonly schema?: () => object;
  /** Its body is not JSON: `request.body` yields the bytes as they arrive. */
  readonly binary?: true;
  /** The audit trail records it as the opening of this console. */
  readonly opens_console?: 'serial' | 'vnc' | 'spice';
  /** JSON Schema of its answer. Absent: the number of a job. */
  readonly result?: () => object;
  answer(request: RapiRequest, cluster: ClusterApi): Promise<unknown>;
  /** Its answer takes long and costs little: it does not count among the requests at a time. */
  readonly waits?: true;
  /** Its answer is no JSON but a text of this media type. */
  readonly text_type?: string;
  /** In place of the answer, which only says whether there can be any: sends events until the client goes. */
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
  /** What URL and query say: a body may not say it again. */
  readonly fixed: (request: RapiRequest) => Dict;
  /** Whether the body holds further parameters of the opcode; otherwise it is not looked at. */
  readonly body?: boolean;
  /** Names that a body may use instead of the opcode's. */
  readonly renamed?: Readonly<Record<string, string>>;
}

/** What is fixed has the same names in every request: this one is for learning them. */
const blank = { path: {}, query: new QueryArgs('') } as RapiRequest;

/** A resource that submits one opcode and answers the job's id. */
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

/** Ganeti's name for the handler of a path: `/2/instances/{name}/startup` is `instances_name_startup`. */
export function sourceOf(path: string): string {
  return path
    .replace(/^\/2\//, '')
    .replace(/[{}#]/g, '')
    .replaceAll('/', '_');
}

const dryRun = ({ query }: RapiRequest) => ({ dry_run: query.flag('dry-run') });

/** An opcode from a body and what is fixed. Parameters given as null are those that are not given. */
export function fillOpcode(
  opcode: string,
  body: Dict,
  fixed: Dict,
  renamed: Readonly<Record<string, string>> = {},
): OpInput {
  const params = new Map<string, unknown>();
  for (const [key, value] of Object.entries(body)) {
    const name = Object.hasOwn(renamed, key) ? renamed[key]! : key;
    if (name !== key && Object.hasOwn(body, name))
      throw new HttpError(400, `Parameter '${key}' was renamed to '${name}', but both are specified`);
    if (Object.hasOwn(fixed, name) || name === 'reason' || name === 'OP_ID')
      throw new HttpError(400, `Can't overwrite static parameters '${name}'`);
    if (value !== null) params.set(name, value);
  }
  for (const [key, value] of Object.entries(fixed)) if (value !== null) params.set(key, value);
  return { ...Object.fromEntries(params), OP_ID: opcode };
}
