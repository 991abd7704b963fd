/**
 * What resources ask of the cluster: the methods of the agent's local API (api-methods.ts), so that a request
 * means the same on whichever way it comes.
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
  /** The same cluster, as far as that guard allows. */
  behind(guard: Guard): ClusterApi;
  /** The same cluster and guard. The observer sees each call before the guard does. */
  observed(observer: Guard): ClusterApi;
  /** The same cluster, with secrets removed from all results and events. */
  redacted(): ClusterApi;
  /** The same cluster, whose methods work in the slices of one request. */
  paced(request: Pick<ApiContext, 'pace' | 'caller'>): ClusterApi;
  /** Rejects as the guard would for `events`: a stream that has begun has no status to say it in. */
  mayFollow(): Promise<unknown>;
  readonly version: string;
  after(delay_ms: number, fn: () => void): () => void;
  call<M extends keyof ApiMethods>(
    method: M,
    params: ApiMethods[M]['params'],
    signal: AbortSignal,
    onEvent?: (event: unknown) => void,
  ): Promise<ApiMethods[M]['result']>;
  /** Objects with exactly `fields`; null where there is no value. */
  rows(
    request: RapiRequest,
    what: QueryKind,
    fields: readonly string[],
    filter?: QueryFilter | null,
    /** Of all, or of those. Rejects with `not-found` when one is not there. */
    names?: readonly string[],
  ): Promise<readonly Dict[]>;
  /** What the name `drbd` means. Every client may know that, so the guard is not asked. */
  drbdSetting(request: RapiRequest): Promise<DrbdSetting>;
  /** One job of these opcodes; resolves with its id. */
  submit(request: RapiRequest, source: string, ops: readonly OpInput[]): Promise<number>;
}

/** Ganeti's master daemon is the cluster here. */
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
  // What nobody foresaw may say anything, such as paths of this host: its log has it.
  const unforeseen = code === 'internal' && !(error instanceof ApiFailure);
  if (unforeseen) return new HttpError(status_of[code], 'Internal error: see the agent log on the node');
  // Clients know Ganeti's first words for an opcode that it does not take.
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

/** What Ganeti's clients say of the job inside of its opcodes. */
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
