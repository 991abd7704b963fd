/**
 * Pure checks of the guarantees for jobs. Two of them examine the configuration after all jobs have ended:
 * - O3: A request that was submitted several times is one job.
 * - O11: A failed job has left nothing behind. Each instance was created by a successful job, and each name
 *   that a successful job removed is free.
 *
 * The third runs whenever a leader asks a node to run a step: a step that has ended is not run again (also
 * O11).
 */
import type { StateView } from '../../../src/config/api.ts';
import { stepKey } from '../../../src/config/keys.ts';
import type { Job, OpInput } from '../../../src/config/model.ts';
import type { StepKey } from '../../../src/ops/types.ts';

type View = Pick<StateView, 'list'>;

/**
 * Checks O11: a step that has ended is not requested again. Returns the violation, or null.
 * @param state The state of the requesting leader, which must respect everything that it has applied.
 */
export function doneAgain(state: Pick<StateView, 'get'>, { job, op, step, undo }: StepKey): string | null {
  const key = stepKey(job, op, step);
  const found = state.get('steps', key);
  const over = undo ? found?.status === 'undone' : found !== undefined && found.status !== 'open';
  if (found === undefined || !over) return null;
  const what = undo ? 'its undoing' : 'it';
  return `O11: step ${key} "${found.name}" is ${found.status} in the configuration, and ${what} is asked for again`;
}

/**
 * Checks O3: each request of the simulated clients has become only one job. Returns the violation, or null.
 */
export function jobTwice(state: View): string | null {
  const jobs = new Map<string, number>();
  for (const { id, request_id } of state.list('jobs')) {
    const before = jobs.get(request_id);
    if (before !== undefined && request_id.startsWith('client-'))
      return `O3: ${request_id} became job ${before} and job ${id}`;
    jobs.set(request_id, id);
  }
  return null;
}

/** The name of the instance that an op creates, if there is one. */
export function createdName(input: OpInput): unknown {
  switch (input.OP_ID) {
    case 'OP_INSTANCE_CREATE':
      return input['instance_name'];
    case 'OP_INSTANCE_CLONE':
    case 'OP_INSTANCE_RENAME':
    case 'OP_BACKUP_RESTORE':
    case 'OP_REPLICA_COPY':
      return input['new_name'];
    default:
      return bootedCopy(input);
  }
}

/** `backup verify --boot` both creates and removes this instance. */
const bootedCopy = ({ OP_ID, boot, instance_name }: OpInput): string | undefined =>
  OP_ID === 'OP_BACKUP_VERIFY' && boot ? `verify.${instance_name}` : undefined;

const freedName = (input: OpInput): unknown =>
  ['OP_INSTANCE_REMOVE', 'OP_INSTANCE_RENAME'].includes(input.OP_ID)
    ? input['instance_name']
    : bootedCopy(input);

/**
 * Checks O11: every instance was created by a successful job. Call this only if all jobs have ended and none
 * has been archived or dropped.
 */
export function notUndone(state: View): string | null {
  const made = new Map<unknown, number>();
  for (const job of state.list('jobs')) {
    for (const { input, status } of job.ops) {
      if (status !== 'success') continue;
      for (const [name, change] of [
        [createdName(input), 1],
        [freedName(input), -1],
      ] as const)
        made.set(name, (made.get(name) ?? 0) + change);
    }
  }
  for (const { name, uuid } of state.list('instances')) {
    // A standby (a stopped copy of another cluster's instance) is exempt, because the job that created it is
    // soon archived.
    if (state.list('site_replicas').some(({ instance, created }) => created && instance === uuid)) continue;
    if (made.get(name) === 1 || excused(state.list('jobs'), name)) continue;
    return `O11: instance ${name} is there, and no job that succeeded has made it`;
  }
  return null;
}

/**
 * Returns whether a job has reported that it could not roll back everything for this instance
 * (src/ops/engine/undo.ts).
 */
function excused(jobs: readonly Job[], name: string): boolean {
  return jobs.some((job) =>
    job.ops.some(
      (op) =>
        (op.input['instance_name'] === name || createdName(op.input) === name) &&
        op.log.some(([, , , text]) => String(text).includes('was not rolled back')),
    ),
  );
}
