/**
 * The interface through which the routes of the remote API reach the cluster. It calls the methods of the
 * agent's local API (api-methods.ts), so that a request has the same effect through either API.
 */

import type { DrbdSetting } from '../../../config/disk-templates.ts';
import { mayUseAlias, withOwnTemplates } from '../../../config/disks/template-aliases.ts';
import type { OpInput, OpStatus } from '../../../config/model.ts';
import { fieldsOf, infoOf } from '../../../errors/error-info.ts';
import type { Env } from '../../../runtime/env.ts';
import type { ApiError } from '../../base/api/api-data.ts';
import { type ApiContext, ApiFailure, type ApiHandler, toApiError } from '../../base/api/api-server.ts';
import { HttpError, shortened } from '../../base/api/http-error.ts';
import { mapPaced } from '../../base/api/paced.ts';
import { Overloaded, unpaced } from '../../base/api/request-scheduler.ts';
import type { Guard } from '../access/token-guard.ts';
import type { ApiMethods } from '../api/api-types.ts';
import type { QueryKind } from '../query/fields/index.ts';
import type { QueryAnswer, QueryFilter } from '../query/types.ts';
import { redactedMethods } from './redacted-methods.ts';
import type { Dict, RapiRequest } from './request.ts';

export interface ClusterApi {
  /** Returns this API with `guard` checking every call. */
  behind(guard: Guard): ClusterApi;
  /** Returns this API with an observer, which sees each call before the guard does. */
  observed(observer: Guard): ClusterApi;
  /** Returns this API with secrets removed from all results and events. */
  redacted(): ClusterApi;
  /** Returns this API with its methods running in the time slices of the given request. */
  paced(request: Pick<ApiContext, 'pace' | 'caller'>): ClusterApi;
  /**
   * Rejects if the guard would refuse `events`. Call it before a stream begins, because the HTTP status
   * cannot be changed afterwards.
   */
  mayFollow(): Promise<unknown>;
  readonly version: string;
  after(delay_ms: number, fn: () => void): () => void;
  call<M extends keyof ApiMethods>(
    method: M,
    params: ApiMethods[M]['params'],
    signal: AbortSignal,
    onEvent?: (event: unknown) => void,
  ): Promise<ApiMethods[M]['result']>;
  /** Runs a query and returns objects that have exactly `fields`. A missing value is null. */
  rows(
    request: RapiRequest,
    what: QueryKind,
    fields: readonly string[],
    filter?: QueryFilter | null,
    /** Limits the rows to these objects. The call rejects with `not-found` if one of them does not exist. */
    names?: readonly string[],
  ): Promise<readonly Dict[]>;
  /**
   * Returns the setting that decides whether the template name `drbd` means real DRBD or Skein's own mirrored
   * disks. Every client may know that, so the guard is bypassed.
   */
  drbdSetting(request: RapiRequest): Promise<DrbdSetting>;
  /** Submits one job with these opcodes, and resolves with its ID. */
  submit(request: RapiRequest, source: string, ops: readonly OpInput[]): Promise<number>;
}

/**
 * The HTTP status of each API error. A cluster that cannot answer gets the status that Ganeti uses when its
 * master daemon cannot.
 */
const status_of: Readonly<Record<ApiError['code'], number>> = {
  invalid: 400,
  exists: 400,
  'not-found': 404,
  internal: 500,
  'no-quorum': 502,
  'no-cluster': 502,
  unavailable: 502,
  refused: 503,
  timeout: 504,
  'unknown-outcome': 504,
};

export const retry_soon = { 'retry-after': '2' } as const;

export function toHttpError(error: unknown): HttpError {
  if (error instanceof HttpError) return error;
  if (error instanceof Overloaded)
    return new HttpError(error.is_own ? 429 : 503, error.message, { headers: retry_soon });
  const described = toApiError(error);
  const { code, message } = described;
  // The message of an unexpected error may reveal anything, such as paths on this host. It only goes to the
  // agent's log.
  const unforeseen = code === 'internal' && !(error instanceof ApiFailure);
  if (unforeseen) return new HttpError(status_of[code], 'Internal error: see the agent log on the node');
  // Clients recognize an invalid opcode by the prefix that Ganeti gives the message.
  const of_opcode = fieldsOf(error, 'invalid-parameter')?.opcode !== undefined;
  return new HttpError(status_of[code], of_opcode ? `Invalid body parameters: ${message}` : message, {
    info: infoOf(described),
  });
}

export function createClusterApi(
  methods: Pick<ReadonlyMap<string, ApiHandler>, 'get'>,
  version: string,
  env: Pick<Env, 'after' | 'wall_s'>,
  guard: Guard = (_method, params, pass) => pass(params),
  scheduled: Pick<ApiContext, 'pace' | 'caller'> = { pace: unpaced },
): ClusterApi {
  const call: ClusterApi['call'] = async (method, params, signal, onEvent = () => undefined) => {
    const handler = methods.get(method);
    if (!handler) throw new HttpError(501, `${method} is not supported by this version`);
    const upgrade = () => {
      throw new Error(`${method} is not available through the remote API`);
    };
    const pass = async (given: object) =>
      handler(given as Record<string, unknown>, { ...scheduled, signal, event: onEvent, upgrade });
    return (await guard(method, params, pass)) as never;
  };
  const drbdSetting: ClusterApi['drbdSetting'] = async ({ signal }) => {
    const unguarded = createClusterApi(methods, version, env, undefined, scheduled);
    const { rows } = await unguarded.call('query', { resource: 'cluster', names: [] }, signal);
    return { drbd_enabled: rows[0]?.['drbd_enabled'] === true };
  };
  return {
    drbdSetting,
    version,
    after: env.after,
    behind: (other) => createClusterApi(methods, version, env, other, scheduled),
    paced: (other) => createClusterApi(methods, version, env, guard, other),
    observed: (observer) =>
      createClusterApi(
        methods,
        version,
        env,
        (method, params, pass) => observer(method, params, (given) => guard(method, given, pass)),
        scheduled,
      ),
    redacted: () => createClusterApi(redactedMethods(methods), version, env, guard, scheduled),
    call,
    mayFollow: () => guard('events', {}, async () => null),
    async rows({ signal }, what, fields, filter = null, names = []) {
      const { data }: QueryAnswer = await call(
        'query2',
        { what, fields, filter, names, ganeti: true },
        signal,
      );
      return mapPaced(data, scheduled.pace, (row) =>
        Object.fromEntries(fields.map((name, at) => [name, row[at]?.[1] ?? null])),
      );
    },
    async submit(request, source, given) {
      const setting = given.some(mayUseAlias) ? await drbdSetting(request) : {};
      const ops = given.map((op) => withOwnTemplates(op, setting));
      const time_ns = Math.round(env.wall_s() * 1e9);
      const text = request.query.text('reason');
      const reason: (readonly [string, string, number])[] = [[`gnt:library:rlib2:${source}`, '', time_ns]];
      if (text) reason.unshift(['gnt:user', text, time_ns]);
      const params = { request_id: request.request_id, jobs: [{ ...jobOf(ops), reason }] };
      const { jobs } = await call('submit', params, request.signal);
      return jobs[0]!;
    },
  };
}

/** Moves `depends` and `priority`, which Ganeti's clients put into the opcodes, to the job. */
function jobOf(ops: readonly OpInput[]) {
  const depends = ops.flatMap((op) => dependsOf(op['depends']));
  const priority = ops.map((op) => op['priority']).find((value) => typeof value === 'number');
  return {
    ops: ops.map(({ depends: _depends, priority: _priority, ...op }) => op as OpInput),
    ...(typeof priority === 'number' ? { priority } : {}),
    depends,
  };
}

function dependsOf(
  given: unknown,
): readonly { readonly job: number; readonly states: readonly OpStatus[] }[] {
  if (given === undefined || given === null) return [];
  const wrong = () =>
    new HttpError(
      400,
      `Invalid body parameters: depends is ${shortened(given)}, expected [[job id, [status]]]`,
    );
  if (!Array.isArray(given)) throw wrong();
  return given.map((each: unknown) => {
    const [job, states] = Array.isArray(each) ? (each as unknown[]) : [];
    if (!Number.isSafeInteger(job) || !Array.isArray(states)) throw wrong();
    return { job: job as number, states: states as OpStatus[] };
  });
}
