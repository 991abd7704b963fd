/**
 * Records the calls of API methods in the audit trail, whether they come through the local socket or through
 * an HTTP route.
 */

import { local_source } from '../../../config/jobs/reason-trail.ts';
import { type ApiHandler, toApiError } from '../../base/api/api-server.ts';
import { HttpError } from '../../base/api/http-error.ts';
import { describeCall, fieldOf, listOf, subjectsOf } from './describe.ts';
import { recorded_methods, unrecorded_methods } from './method-rules.ts';
import type { Actor, ChangeWatcher, Recorder } from './record.ts';

const results_by_status: Readonly<Record<number, string>> = {
  400: 'invalid',
  401: 'unauthorized',
  403: 'forbidden',
  404: 'not-found',
  429: 'rate-limited',
};
/**
 * The results that mean that nothing was changed. After any other error, the change may have taken effect.
 */
const refusals = new Set([...Object.values(results_by_status), 'exists', 'refused']);

export const resultOf = (error: unknown): string =>
  error instanceof HttpError ? (results_by_status[error.status] ?? 'refused') : toApiError(error).code;

/** The opcodes of a submission that are described in one turn of the event loop. */
const ops_per_turn = 200;

/**
 * Runs a call and records it in the audit trail.
 * @param watch Finds the old and new values. Without it, they are not recorded.
 * @param rest Lets the event loop run between the jobs of a large submission.
 */
export async function recordCall(
  record: Recorder,
  actor: Actor,
  method: string,
  params: object,
  run: () => Promise<unknown>,
  watch?: ChangeWatcher,
  rest?: () => Promise<void>,
): Promise<unknown> {
  if (unrecorded_methods.has(method)) return run();
  const { kind = 'change', ends_agent } = recorded_methods[method] ?? {};
  const sourcesOf = (job: number): readonly unknown[] =>
    method === 'submit' ? listOf(fieldOf(listOf(fieldOf(params, 'jobs'))[job], 'ops')) : [params];
  if (ends_agent)
    await record({ ...actor, ...describeCall(method, params, null)[0]!, kind, result: 'requested' });
  const findChanges = watch && (await watch(method, params));
  const answer = await run().catch(async (error: unknown) => {
    const result = resultOf(error);
    const [subject = { action: method }] = subjectsOf(method, params, null);
    // The parameters are not recorded for these errors. A secret that is pasted in place of a name causes
    // exactly these errors, and must not end up in the trail.
    const known = result === 'invalid' || result === 'not-found' ? { action: subject.action } : subject;
    await record({
      ...actor,
      ...known,
      sources: sourcesOf(0),
      kind: refusals.has(result) ? 'refusal' : kind,
      result,
    });
    throw error;
  });
  if (ends_agent) return answer;
  const changes = await findChanges?.();
  const outcome = fieldOf(answer, 'canceled') === false ? 'no-effect' : 'success';
  const result = kind === 'job' ? 'submitted' : outcome;
  const recorded: Promise<void>[] = [];
  let ops = 0;
  for (const subject of subjectsOf(method, params, answer)) {
    const sources = sourcesOf(recorded.length);
    recorded.push(record({ ...actor, ...subject, changes, sources, kind, result }));
    ops += sources.length;
    if (ops < ops_per_turn) continue;
    ops = 0;
    await rest?.();
  }
  await Promise.all(recorded);
  return answer;
}

/**
 * Returns the actor of a call through the local socket, which only root can open. When the CLI submits a job,
 * the job's reason also names the user who ran sudo.
 */
function localActor(params: object): Actor {
  const [job] = listOf(fieldOf(params, 'jobs'));
  const name = listOf(fieldOf(job, 'reason'))
    .map(listOf)
    .find(([source]) => source === local_source)?.[1];
  return { user: `local ${typeof name === 'string' ? name : 'root'}`, address: 'socket' };
}

type Methods = Pick<ReadonlyMap<string, ApiHandler>, 'get'>;

/** Wraps the methods of the local socket so that their calls are recorded. */
export function auditedMethods(
  methods: Methods,
  record: Recorder,
  watch?: ChangeWatcher,
  rest?: () => Promise<void>,
): Methods {
  return {
    get(name: string): ApiHandler | undefined {
      const handler = methods.get(name);
      return (
        handler &&
        ((params, context) =>
          recordCall(record, localActor(params), name, params, () => handler(params, context), watch, rest))
      );
    },
  };
}
