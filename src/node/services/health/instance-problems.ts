/** Instances that are down or paused, and those that were restarted or failed over lately. Pure. */

import { isLocal } from '../../../config/disk-templates.ts';
import { waitForSite, waitForTurn } from '../../../config/ha/cold-start.ts';
import { timeScale } from '../../../config/ha/ha-settings.ts';
import { waitsForHost } from '../../../config/ha/planned-shutdown.ts';
import type { Instance, Job } from '../../../config/model.ts';
import { saysRebooted } from '../../../errors/released-messages.ts';
import { isRepair } from '../../../ops/engine/urgent-repairs.ts';
import { recordedEnding, reportedEnding } from '../../../ops/guest-endings.ts';
import { haltRemedy, haltText } from '../../../ops/guest-halts.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { hangText } from '../../../ops/opcodes/disk/stalled-storage.ts';
import { jobInTheWay } from '../../cluster/ha/repair/delayed-repairs.ts';
import { type Facts, type Finding, instanceState, reportOf, sentence, shouldRun } from './facts.ts';
import { causesOn, failoverCauses, formerCauses, fullPoolCauses } from './guest-causes.ts';
import { maintenance_s } from './node-problems.ts';
import { restartWording } from './restarted-guests.ts';

/**
 * A crash or a failover counts as a problem for this long. It exceeds the longest pause between two restarts.
 */
export const recent_s = 10 * 60;
/**
 * A job may keep a guest stopped for this long before that is reported. It exceeds the default timeout of a
 * shutdown.
 */
const short_job_s = 150;
/** Guests that start in order may take this long after their host's return. */
const cold_start_s = 60 * 60;

export const aboutInstance = ({ name }: Instance) =>
  ({ subject: { type: 'instance', name }, command: `skein instance why ${name}` }) as const;

const instanceOf = ({ state }: Facts, job: Job): Instance | undefined =>
  state.find('instances', `name ${job.ops[0]?.input['instance_name']}`)[0];

function down(facts: Facts, instance: Instance): Finding | null {
  const node = facts.state.get('nodes', instance.owner.node);
  if (node === undefined || instanceState(facts, instance) !== 'down') return null;
  const is_repaired = facts.jobs.repairs.has(instance.uuid);
  const { job, effect = 'none' } = facts.jobs.holders.get(instance.uuid) ?? {};
  // An administrator's job, such as a reboot, stops the guest on purpose.
  const on_purpose = effect !== 'none' && !is_repaired && !isLost(node);
  if (on_purpose && Math.abs(facts.wall_s - (job?.start_timestamp ?? facts.wall_s)) < short_job_s)
    return null;
  // A guest may be waiting for its turn in the start order, but only at its first start after the whole
  // cluster was down (a cold start). A guest that has run since then is restarted by a repair job.
  const turn =
    is_repaired || isLost(node)
      ? null
      : (waitForSite(facts.state, instance) ?? waitForTurn(facts.state, instance));
  const planned = on_purpose || waitsForHost(instance, node) || turn !== null;
  const hang = hangText(instance, node.name, reportOf(facts, node));
  const delay = jobInTheWay(facts.jobs, instance.uuid) ?? turn ?? (hang && `it ${hang}`);
  // If nothing will restart the guest, alert quickly, so that it is in the same message as its node's
  // failure.
  const unplanned_s = (isLost(node) || hang !== null) && !is_repaired ? 5 : 60;
  return {
    ...aboutInstance(instance),
    id: `instance-down/${instance.name}`,
    kind: 'instance-down',
    reason: isLost(node) ? 'node-down' : 'instance-down',
    severity: planned ? 'warning' : 'critical',
    text: `Instance ${instance.name} should be running but is not.`,
    detail: [
      `Its node ${node.name} is ${isLost(node) ? 'down' : 'up'}.`,
      sentence('How it ended', reportedEnding(instance, reportOf(facts, node))?.text ?? ''),
      sentence('Reason', delay ?? ''),
    ]
      .filter((part) => part !== '')
      .join(' '),
    next: is_repaired
      ? 'Wait for the repair job that is starting it.'
      : on_purpose
        ? 'Wait for that job, or cancel it.'
        : turn !== null
          ? 'Wait for its turn.'
          : hang !== null
            ? 'Repair its storage.'
            : 'Find out why it was not restarted.',
    since: isLost(node) ? node.health_since : null,
    causes: [...causesOn(facts, node, instance), ...(is_repaired ? formerCauses(facts, instance) : [])],
    alert_after_s: planned ? maintenance_s : unplanned_s,
  };
}

function fullDisks(facts: Facts): readonly Finding[] {
  const guests = facts.state.list('nodes').flatMap((node) => reportOf(facts, node)?.guests ?? []);
  return guests.flatMap(({ uuid, full_disks = [] }): Finding[] => {
    const instance = full_disks.length === 0 ? undefined : facts.state.get('instances', uuid);
    if (instance === undefined) return [];
    return [
      {
        ...aboutInstance(instance),
        id: `instance-disk-full/${instance.name}`,
        kind: 'instance-disk-full',
        severity: 'critical',
        text: `Instance ${instance.name} is paused because the storage of its disk ${full_disks[0]} is full.`,
        detail: '',
        next: 'Free some space. The guest then continues by itself.',
        causes: fullPoolCauses(facts, instance),
        since: null,
        alert_after_s: 10,
      },
    ];
  });
}

/**
 * Reports guests that have a process but are paused or hung. Pauses that a job may have caused are left out,
 * and a full disk is reported separately.
 */
function halted(facts: Facts): readonly Finding[] {
  const guests = facts.state.list('nodes').flatMap((node) => reportOf(facts, node)?.guests ?? []);
  return guests.flatMap(({ uuid, epoch, halt, full_disks = [] }): Finding[] => {
    const instance = halt && facts.state.get('instances', uuid);
    if (!halt || instance?.owner.epoch !== epoch || !shouldRun(instance) || full_disks.length > 0) return [];
    if (facts.jobs.holders.has(uuid) && halt !== 'signal' && halt !== 'monitor') return [];
    const remedy = haltRemedy(facts.state, instance, halt, facts.wall_s);
    return [
      {
        ...aboutInstance(instance),
        id: `instance-paused/${instance.name}`,
        kind: 'instance-paused',
        severity: halt === 'start' || halt === 'no-answer' ? 'warning' : 'critical',
        text: `Instance ${instance.name} ${haltText(halt)}.`,
        detail: '',
        next: `${remedy.charAt(0).toUpperCase()}${remedy.slice(1)}`,
        since: null,
        alert_after_s: halt === 'start' ? maintenance_s : 20,
      },
    ];
  });
}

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

function repaired(facts: Facts, job: Job): Finding | null {
  const instance = instanceOf(facts, job);
  const opcode = job.ops[0]?.input.OP_ID;
  if (instance === undefined || instance.ctime > job.received_timestamp) return null;
  const common = {
    ...aboutInstance(instance),
    severity: 'warning',
    since: job.received_timestamp,
    alert_after_s: 0,
  } as const;
  if (opcode === 'OP_INSTANCE_STARTUP') {
    const wording = restartWording(facts, job, instance);
    return { ...common, ...wording, id: `${wording.kind}/${instance.name}` };
  }
  if (opcode !== 'OP_INSTANCE_FAILOVER' && opcode !== 'OP_INSTANCE_REMAKE') return null;
  const how = isLocal(instance.disk_template) ? 'after an outage of its node' : 'by a failover';
  const what = opcode === 'OP_INSTANCE_REMAKE' ? 'reinstalled on empty disks' : `restarted ${how}`;
  const node = facts.state.get('nodes', instance.owner.node)?.name;
  return {
    ...common,
    id: `instance-failover/${instance.name}`,
    kind: 'instance-failover',
    text: `Instance ${instance.name} was ${what}.`,
    detail:
      `It is now on ${node}. ${sentence('Reason', job.reason[0]?.[1] ?? '')} ${sentence('How it ended', recordedEnding(job)?.text ?? '')}`.trim(),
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

export function instanceProblems(facts: Facts): readonly Finding[] {
  const wanted = facts.state.list('instances').filter(shouldRun);
  return [
    ...wanted.flatMap((instance) => down(facts, instance) ?? []),
    ...fullDisks(facts),
    ...halted(facts),
    ...recentRepairs(facts),
  ];
}
