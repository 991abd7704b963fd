/**
 * Lets a client roll back a creation without removing what it has not created, or what was used since. The
 * removal checks this while it holds the instance's lock, so nothing can start the guest in between.
 */

import { jobKey } from '../../../config/keys.ts';
import type { Instance, Job } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, integer, nullable, optional } from '../../params.ts';
import { OpError } from '../../types.ts';
import { needInstance } from '../common/lookup.ts';

export const creation_conditions = {
  /** The instance is removed only if this job has created it. */
  skein_if_created_by: nullable(integer(1, Number.MAX_SAFE_INTEGER)),
  /** It must also be as that job has left it. */
  skein_if_unused: optional(flag, false),
};

export interface CreationConditions {
  readonly skein_if_created_by: number | null;
  readonly skein_if_unused: boolean;
}

/** The job had the lock of the name, so no other job can have created the instance during that time. */
function isCreatedBy({ name, ctime }: Instance, { ops }: Job): boolean {
  return ops.some(
    ({ input, status, start_timestamp, end_timestamp }) =>
      input.OP_ID === 'OP_INSTANCE_CREATE' &&
      input['instance_name'] === name &&
      status === 'success' &&
      start_timestamp! <= ctime &&
      ctime <= end_timestamp!,
  );
}

/** The jobs count too, because a start with `no_remember` leaves the instance's record unchanged. */
function mayBeUsed(ctx: RunContext, { name, uuid, admin_state, mtime }: Instance, creation: Job): boolean {
  const usesIt = ({ input, start_timestamp }: Job['ops'][number]): boolean =>
    (start_timestamp ?? 0) >= creation.end_timestamp! &&
    input['dry_run'] !== true &&
    [input['instance_name'], input['instance_uuid']].some((ref) => ref === name || ref === uuid);
  const others = ctx.state.list('jobs').filter(({ id }) => id !== ctx.job && id !== creation.id);
  return (
    admin_state === 'up' || mtime > creation.end_timestamp! || others.some(({ ops }) => ops.some(usesIt))
  );
}

/** Call it before the first step. @throws OpError unless the conditions hold. */
export function checkCreation(ctx: RunContext, ref: string, given: CreationConditions): void {
  const { skein_if_created_by: job, skein_if_unused } = given;
  if (job === null || ctx.upcoming() !== null) return;
  const instance = needInstance(ctx.state, ref);
  const creation = ctx.state.get('jobs', jobKey(job));
  const kept = (why: string): OpError =>
    new OpError(
      'OpPrereqError',
      `instance ${instance.name} is kept because ${why}; to remove it anyway: skein instance remove ${instance.name}`,
      'wrong_state',
    );
  if (creation === undefined || !isCreatedBy(instance, creation))
    throw kept(`job ${job} is not known to have created it`);
  if (skein_if_unused && mayBeUsed(ctx, instance, creation)) throw kept('it may have been used');
}
