/**
 * Pure functions that identify the jobs of automatic repair, and the urgent ones among them that go ahead of
 * all other work (docs/reference/repair.md).
 */
import type { StateView } from '../../config/api.ts';
import { down_cause } from '../../config/ha/repair-attempts.ts';
import type { Instance, Job, OpInput } from '../../config/model.ts';

/** Returns whether automatic repair submitted the job. */
export const isRepair = (job: Job): boolean => job.ops[0]?.input['skein_repair'] === true;

const starts_guest: ReadonlySet<string> = new Set([
  'OP_INSTANCE_FAILOVER',
  'OP_INSTANCE_REMAKE',
  'OP_INSTANCE_STARTUP',
]);

export const opcodeOf = (job: Job): string => job.ops[0]!.input.OP_ID;

const urgent_priority = -20;

/**
 * Returns the priority of a repair job. Where the opcode does not show that the job is urgent, the priority
 * does, because leaders of earlier releases would refuse a new parameter.
 */
export const repairPriority = ({ OP_ID }: OpInput, is_urgent: boolean): number =>
  is_urgent && !starts_guest.has(OP_ID) ? urgent_priority : -10;

/**
 * Returns whether the job repairs a guest that is not working. Other repairs, such as the replacement of a
 * replica, can wait.
 */
export const isUrgentRepair = (job: Job): boolean =>
  isRepair(job) && (starts_guest.has(opcodeOf(job)) || job.ops[0]!.priority === urgent_priority);

/**
 * Returns the request ID of a repair job. It contains the instance's epoch, so that an outdated repair can be
 * recognized, and the cause of the symptom. They are not parameters, because leaders of earlier releases
 * refuse unknown parameters.
 */
export const repairRequestId = ({ uuid, owner }: Instance, attempt: string, cause = down_cause): string =>
  `repair:${uuid}:${owner.epoch}:${attempt}:for-${cause}`;

const request_pattern = /^repair:([^:]+):(\d+):/;

/** The likeliest causes of the jobs of releases up to 0.3.0, whose request IDs name none. */
const released_causes: Readonly<Record<string, string>> = {
  OP_INSTANCE_MIGRATE: 'degraded',
  OP_INSTANCE_REPLACE_DISKS: 'secondary',
  OP_INSTANCE_SHUTDOWN: 'user-down',
};

/** Returns the cause of the symptom that a repair job treats. */
export function causeOfRepair(job: Job): string {
  if (job.ops[0]!.input['skein_cause'] === 'cut-off') return 'cut-off';
  return /:for-([a-z-]+)$/.exec(job.request_id)?.[1] ?? released_causes[opcodeOf(job)] ?? down_cause;
}

/** Returns the instance if the job is a repair of it in its present epoch. */
export function repairedInstance(state: Pick<StateView, 'get'>, job: Job): Instance | undefined {
  const [, uuid = '', epoch] = request_pattern.exec(job.request_id) ?? [];
  const instance = isRepair(job) ? state.get('instances', uuid) : undefined;
  return instance?.owner.epoch === Number(epoch) ? instance : undefined;
}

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
