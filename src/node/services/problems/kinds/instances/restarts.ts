/** Instances that automatic repair has restarted or failed over lately. */

import { isLocal } from '../../../../../config/disk-templates.ts';
import { timeScale } from '../../../../../config/ha/ha-settings.ts';
import type { Instance, Job } from '../../../../../config/model.ts';
import { saysRebooted } from '../../../../../errors/released-messages.ts';
import { isRepair } from '../../../../../ops/engine/urgent-repairs.ts';
import { recordedEnding } from '../../../../../ops/guest-endings.ts';
import { failoverCauses } from '../../causes.ts';
import { aboutInstance, type Facts, nodeName } from '../../facts.ts';
import { defineProblems, type Found, recent_s, sentence } from '../../problem.ts';
import { type RestartKind, restartWording } from './restart-wording.ts';

type Finding = Found<RestartKind> & { readonly id: string };

/** Guests that start in order may take this long after their host's return. */
const cold_start_s = 60 * 60;

const instanceOf = ({ state }: Facts, job: Job): Instance | undefined =>
  state.find('instances', `name ${job.ops[0]?.input['instance_name']}`)[0];

/**
 * Returns the IDs of the jobs that directly followed a shutdown of the same instance with `no_remember`. That
 * option leaves the instance marked as up, and is used when a host shuts down. Such a restart is planned, and
 * is not a problem.
 */
function afterPlannedStop(succeeded: readonly Job[]): ReadonlySet<number> {
  const stopped = new Set<unknown>();
  const found = new Set<number>();
  for (const { id, ops } of succeeded.toSorted((a, b) => a.end_timestamp! - b.end_timestamp! || a.id - b.id))
    for (const { input } of ops) {
      if (stopped.delete(input['instance_name']) && input.OP_ID !== 'OP_INSTANCE_REMAKE') found.add(id);
      if (input.OP_ID === 'OP_INSTANCE_SHUTDOWN' && input['no_remember'] === true)
        stopped.add(input['instance_name']);
    }
  return found;
}

/**
 * Returns whether the job restarted a guest in place after a reboot of a node that has since been renamed.
 */
function isAfterRebootOfRenamed({ state }: Facts, { ops, reason }: Job): boolean {
  const target = ops[0]?.input['target_node'];
  const is_in_place = saysRebooted(reason[0]?.[1] ?? '', String(target));
  return is_in_place && !state.list('nodes').some(({ name }) => name === target);
}

/**
 * Returns the IDs of the jobs that first started each instance after its host returned from a planned
 * shutdown. They are found this way because a host also stops guests without a job. Earlier starts on that
 * node are included too, because only its last return is recorded.
 */
function afterPlannedRestart(facts: Facts, succeeded: readonly Job[]): readonly number[] {
  return facts.state.list('nodes').flatMap(({ name, planned_restart }) => {
    if (planned_restart === undefined) return [];
    const { time, first_job, instances } = planned_restart;
    const stopped = new Set(instances);
    const isPlanned = (job: Job): boolean => {
      const input = job.ops[0]?.input;
      const is_to_node =
        input?.OP_ID === 'OP_INSTANCE_FAILOVER' &&
        (input['target_node'] === name || isAfterRebootOfRenamed(facts, job));
      if (!is_to_node && input?.OP_ID !== 'OP_INSTANCE_STARTUP') return false;
      const uuid = instanceOf(facts, job)?.uuid ?? '';
      if (job.id < first_job) return is_to_node || instances.includes(uuid);
      return Math.abs(job.received_timestamp - time) < cold_start_s && stopped.delete(uuid);
    };
    return succeeded.filter(isPlanned).map(({ id }) => id);
  });
}

/** Returns whether the job has started the guest on the node that it was on before. */
function isInPlace({ owner_log }: Instance, { received_timestamp, end_timestamp }: Job): boolean {
  const changes = owner_log.filter(
    ({ time }) => time >= received_timestamp && time <= (end_timestamp ?? time),
  );
  return changes.length > 0 && changes[0]!.from?.node === changes.at(-1)!.node;
}

function repaired(facts: Facts, job: Job): Finding | null {
  const instance = instanceOf(facts, job);
  const opcode = job.ops[0]?.input.OP_ID;
  if (instance === undefined || instance.ctime > job.received_timestamp) return null;
  const common = { ...aboutInstance(instance), since: job.received_timestamp };
  if (opcode === 'OP_INSTANCE_STARTUP') {
    const wording = restartWording(facts, job, instance);
    return { ...common, ...wording, id: `${wording.kind}/${instance.name}` };
  }
  if (opcode !== 'OP_INSTANCE_FAILOVER' && opcode !== 'OP_INSTANCE_REMAKE') return null;
  const is_remade = opcode === 'OP_INSTANCE_REMAKE';
  const in_place = !is_remade && (isLocal(instance.disk_template) || isInPlace(instance, job));
  const kind = in_place ? 'instance-restarted' : 'instance-failover';
  const how = in_place ? 'after an outage of its node' : 'by a failover';
  return {
    ...common,
    id: `${kind}/${instance.name}`,
    kind,
    text: `Instance ${instance.name} was ${is_remade ? 'reinstalled on empty disks' : `restarted ${how}`}.`,
    detail:
      `It is now on ${nodeName(facts, instance.owner.node)}. ${sentence('Reason', job.reason[0]?.[1] ?? '')} ${sentence('How it ended', recordedEnding(job)?.text ?? '')}`.trim(),
    next: 'Check that its services have come back.',
    causes: failoverCauses(facts, instance),
  };
}

/**
 * Reports recent repairs, the newest one for each instance. They are derived from the replicated jobs, so a
 * new leader finds the same ones.
 */
function recentRepairs(facts: Facts): readonly Finding[] {
  // The absolute value keeps a job with an end time far in the future, from a clock that was ahead, from
  // counting as recent.
  const isRecent = ({ end_timestamp }: Job): boolean =>
    Math.abs(facts.wall_s - (end_timestamp ?? 0)) < recent_s * timeScale(facts.cluster);
  const succeeded = facts.state.list('jobs').filter(({ status }) => status === 'success');
  const repairs = succeeded.filter((job) => isRecent(job) && isRepair(job));
  if (repairs.length === 0) return [];
  const planned = new Set([...afterPlannedStop(succeeded), ...afterPlannedRestart(facts, succeeded)]);
  const findings = repairs.flatMap((job) => (planned.has(job.id) ? [] : (repaired(facts, job) ?? [])));
  return [...new Map(findings.map((finding) => [finding.id, finding])).values()];
}

/** These events are over, so `cluster verify` only mentions them. */
const event = { severity: 'warning', alert_after_s: 0, code: 'EINSTANCEDOWN', verify_as: 'NOTICE' } as const;

export const entry = defineProblems({
  kinds: {
    'instance-failover': {
      ...event,
      meaning:
        'In the last 10 minutes, an automatic failover has restarted the instance on another node, or repair has reinstalled it.',
      remedy: 'Check its services.',
    },
    'instance-crashed': {
      ...event,
      meaning:
        'The guest stopped unexpectedly and was restarted in the last 10 minutes. The alert names the cause.',
      remedy: 'Read the logs of the guest and its node.',
    },
    'instance-restarted': {
      ...event,
      meaning:
        'In the last 10 minutes, repair has started the guest on its own node: after an outage of that node, after a failed job, or because it had shut itself down.',
      remedy: 'Check its services.',
    },
  },
  find: recentRepairs,
});
