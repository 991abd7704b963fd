/**
 * Lets a client roll back an import without removing what it has not created, or what was used since. The
 * removal checks this while it holds the instance's lock, so nothing can start the guest in between.
 */

import { importedUuid } from '../../../config/instances/imported-uuid.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Instance, Job } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, integer, nullable, optional } from '../../params.ts';
import { OpError } from '../../types.ts';
import { needInstance } from '../common/lookup.ts';

export const creation_conditions = {
  /** The instance is removed only if this job has created it from `skein_disk_images`. */
  skein_if_created_by: nullable(integer(1, Number.MAX_SAFE_INTEGER)),
  /** It must also be as that job has left it. */
  skein_if_unused: optional(flag, false),
};

export interface CreationConditions {
  readonly skein_if_created_by: number | null;
  readonly skein_if_unused: boolean;
}

const isCreatedBy = ({ uuid }: Instance, job: Job): boolean =>
  job.ops.some((_, at) => importedUuid(job, at) === uuid);

/** The jobs count too, because a start with `no_remember` leaves the instance's record unchanged. */
function mayBeUsed(
  ctx: RunContext,
  { name, uuid, admin_state, serial_no }: Instance,
  creation: Job,
): boolean {
  if (admin_state === 'up' || serial_no > 1) return true;
  const jobs = ctx.state.list('jobs');
  // A job that has been archived may have done anything.
  if (jobs.filter(({ id }) => id >= creation.id && id <= ctx.job).length <= ctx.job - creation.id)
    return true;
  // An older job may have waited in the queue, or for the instance's lock, until after the creation.
  const isEarlier = ({ id, end_timestamp }: Job): boolean =>
    id < creation.id && end_timestamp !== null && end_timestamp < creation.start_timestamp!;
  const usesIt = ({ input, start_timestamp }: Job['ops'][number]): boolean =>
    start_timestamp !== null &&
    input['dry_run'] !== true &&
    !['OP_INSTANCE_AWAIT_SYNC', 'OP_INSTANCE_CREATE'].includes(input.OP_ID) &&
    [input['instance_name'], input['instance_uuid']].some((ref) => ref === name || ref === uuid);
  return jobs.some((job) => job.id !== ctx.job && !isEarlier(job) && job.ops.some(usesIt));
}

/** Returns why the conditions do not hold, as a clause that can follow "because", or null if they do. */
export function unmetCondition(
  ctx: RunContext,
  instance: Instance,
  job: number,
  if_unused: boolean,
): string | null {
  const creation = ctx.state.get('jobs', jobKey(job));
  if (creation === undefined || !isCreatedBy(instance, creation))
    return `job ${job} is not known to have created it`;
  return if_unused && mayBeUsed(ctx, instance, creation) ? 'it may have been used' : null;
}

/** Call it before the first step. @throws OpError unless the conditions hold. */
export function checkCreation(ctx: RunContext, ref: string, given: CreationConditions): void {
  const { skein_if_created_by: job, skein_if_unused } = given;
  if (job === null || ctx.upcoming() !== null) return;
  const instance = needInstance(ctx.state, ref);
  const why = unmetCondition(ctx, instance, job, skein_if_unused);
  if (why === null) return;
  throw new OpError(
    'OpPrereqError',
    `instance ${instance.name} is kept because ${why}; to remove it anyway: skein instance remove ${instance.name}`,
    'wrong_state',
  );
}
