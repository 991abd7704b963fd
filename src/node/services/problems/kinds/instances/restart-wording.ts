/**
 * Chooses the wording of the problem for a guest that automatic repair has restarted on its own node,
 * depending on why it was not running. Pure.
 */
import type { Instance, Job } from '../../../../../config/model.ts';
import { type DescribedEnding, recordedEnding } from '../../../../../ops/guest-endings.ts';
import type { Facts } from '../../facts.ts';
import { type Finding, sentence } from '../../problem.ts';

export type RestartKind = 'instance-failover' | 'instance-crashed' | 'instance-restarted';

type Wording = Pick<Finding<RestartKind>, 'kind' | 'text' | 'detail' | 'next'>;

const starts_guest = /^OP_INSTANCE_(CREATE|STARTUP|REBOOT|FAILOVER|MOVE|REMAKE)$/;

/** The jobs that tried to start the guest between the last one that succeeded and `job`, newest first. */
function failedBefore({ state }: Facts, job: Job, { name }: Instance): readonly Job[] {
  const earlier = state
    .list('jobs')
    .filter(({ id, ops }) => id < job.id && ops[0]?.input['instance_name'] === name)
    .filter(({ ops }) => starts_guest.test(ops[0]!.input.OP_ID))
    .sort((a, b) => b.id - a.id);
  const success_at = earlier.findIndex(({ status }) => status === 'success');
  return success_at === -1 ? earlier : earlier.slice(0, success_at);
}

function afterEnding(name: string, ending: DescribedEnding | undefined): Wording {
  if (ending?.cause === 'power-off')
    return {
      kind: 'instance-restarted',
      text: `Instance ${name} shut itself down and was started again.`,
      detail: '',
      next: `To keep it down, use skein instance shutdown ${name}, or allow that with user_shutdown.`,
    };
  return {
    kind: 'instance-crashed',
    text: `Instance ${name} stopped unexpectedly and was restarted.`,
    detail: sentence('Cause', ending?.text ?? ''),
    next: 'Look for the cause in the logs of the guest and of its node.',
  };
}

/** @param job The repair job that has started the instance. */
export function restartWording(facts: Facts, job: Job, instance: Instance): Wording {
  const { name } = instance;
  const failed = failedBefore(facts, job, instance);
  const ending = [job, ...failed].map(recordedEnding).find((each) => each !== undefined);
  // Find the earliest failed job that may have left the guest down. A failed start by repair does not explain
  // why it was down, and a job that was refused has changed nothing.
  const cause = failed.findLast(({ ops: [op] }) =>
    op?.input['skein_repair'] === true ? op.input.OP_ID !== 'OP_INSTANCE_STARTUP' : isExecError(op?.result),
  );
  if (ending !== undefined || cause === undefined) return afterEnding(name, ending);
  const is_failover = cause.ops[0]?.input.OP_ID === 'OP_INSTANCE_FAILOVER';
  const node = facts.state.get('nodes', instance.owner.node)?.name;
  return {
    kind: is_failover ? 'instance-failover' : 'instance-restarted',
    text: `Instance ${name} was ${is_failover ? 'restarted after a failover' : 'started after a failed job'}.`,
    detail: `It is now on ${node}. Job ${cause.id} had failed to start it.`,
    next: 'Check that its services have come back.',
  };
}

/**
 * Returns whether a job failed after its prerequisite checks.
 * @param result The error in Ganeti's format `[class, [message, code]]`.
 */
const isExecError = (result: unknown): boolean => Array.isArray(result) && result[0] !== 'OpPrereqError';
