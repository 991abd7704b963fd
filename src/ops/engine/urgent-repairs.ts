/**
 * Pure functions that identify the jobs of automatic repair, and the urgent ones among them that go ahead of
 * all other work (docs/reference/repair.md).
 */
import type { StateView } from '../../config/api.ts';
import type { Instance, Job } from '../../config/model.ts';

/** Returns whether automatic repair submitted the job. */
export const isRepair = (job: Job): boolean => job.ops[0]?.input['skein_repair'] === true;

const starts_guest: ReadonlySet<string> = new Set([
  'OP_INSTANCE_FAILOVER',
  'OP_INSTANCE_REMAKE',
  'OP_INSTANCE_STARTUP',
]);

/**
 * Returns whether the job repairs a guest that is down. Other repairs, such as the replacement of a replica,
 * can wait.
 */
export const isUrgentRepair = (job: Job): boolean =>
  isRepair(job) && starts_guest.has(job.ops[0]!.input.OP_ID);

/**
 * Returns the request ID of a repair job. It contains the instance's epoch (a counter of its ownership
 * changes), so that an outdated repair can be recognized. The epoch is not a parameter, because leaders of
 * earlier releases refuse unknown parameters.
 */
export const repairRequestId = ({ uuid, owner }: Instance, attempt: string): string =>
  `repair:${uuid}:${owner.epoch}:${attempt}`;

const request_pattern = /^repair:([^:]+):(\d+):/;

/** Why a repair that is still waiting must not run any more; null if it is still needed. */
export function whyOutdated(state: Pick<StateView, 'get'>, { request_id, ops }: Job): string | null {
  const [, uuid, epoch] = request_pattern.exec(request_id) ?? [];
  if (uuid === undefined) return null;
  const instance = state.get('instances', uuid);
  if (instance === undefined) return 'the instance was removed while this repair was waiting';
  if (instance.admin_state !== 'up') return 'the instance was shut down while this repair was waiting';
  const { owner, released } = instance;
  if (owner.epoch !== Number(epoch))
    return 'the instance was moved or restarted while this repair was waiting';
  const node = state.get('nodes', owner.node);
  const { OP_ID, target_node, skein_cause } = ops[0]!.input;
  const is_for_lost_node =
    OP_ID === 'OP_INSTANCE_FAILOVER' && !target_node && !skein_cause && released?.epoch !== owner.epoch;
  return is_for_lost_node && node?.health === 'returning' && node.boot === owner.boot
    ? 'its node has returned while this repair was waiting'
    : null;
}
