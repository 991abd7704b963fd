/**
 * Turns changes of the replicated state into readable events. Each event has its Raft log index, so that a
 * client can resume where it stopped. A limited number of recent events is kept in memory.
 */
import type { Change } from '../../../config/api.ts';
import { faultOn } from '../../../config/disks/generations.ts';
import { withNames } from '../../../config/jobs/reason-trail.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Disk, Instance, Job, Node, PowerOff, WatchdogTest, Word } from '../../../config/model.ts';
import type { ClusterEvent } from '../../base/api/api-data.ts';
import { jobSummary, opSubject } from '../../base/api/job-summary.ts';

const kept_events = 5000;

/**
 * `project` is the UUID of the project that owned the instance at the time of the event. The project's name
 * may since have been reused.
 */
type Follower = (event: ClusterEvent, project?: string) => void;

type Description = Pick<ClusterEvent, 'text' | 'summary' | 'job'>;

export interface EventLog {
  /** Adds the events that describe a change of the state, if there are any. */
  add(index: number, time: number, change: Change): void;
  note(index: number, time: number, kind: string, name: string, text: string): void;
  /**
   * Calls `handler` with the stored events after the index `since`, oldest first, unless `since` is 0. Then
   * it calls it with each new event, until the returned function is called.
   */
  follow(since: number, handler: Follower): () => void;
}

function describeNode(node: Node, before: Node | undefined): string | null {
  if (!before) return `joined as member ${node.member}`;
  if (before.member !== node.member) return `rejoined as member ${node.member} (was member ${before.member})`;
  if (before.health !== node.health) return `${node.health}: ${node.health_reason}`;
  if (node.word !== undefined && node.word !== before.word) return fenceConfirmationText(node.word);
  if (node.word === undefined && before.word?.boot === node.boot)
    return 'is reachable again; its manual fence confirmation is canceled';
  if (node.ailing?.text !== before.ailing?.text)
    return node.ailing === undefined ? 'is healthy again' : `is degraded: ${node.ailing.text}`;
  if (node.disarmed !== before.disarmed)
    return node.disarmed === undefined ? 'self-fencing is armed again' : 'self-fencing is disarmed';
  const tested = node.watchdog?.test;
  if (tested !== undefined && tested.boot !== before.watchdog?.test?.boot) return watchdogTestText(tested);
  const attempt = node.power_off;
  if (attempt !== undefined && attempt !== before.power_off && attempt.state !== before.power_off?.state)
    return powerOffText(attempt);
  if (before.boot !== node.boot) return `rebooted (boot ${node.boot})`;
  if (node.returns !== before.returns && (node.returns !== undefined || node.drained))
    return node.returns === undefined
      ? 'is back and remains drained'
      : node.drained
        ? 'is drained for a planned shutdown'
        : 'is shutting down';
  for (const flag of ['offline', 'drained', 'master_capable', 'vm_capable'] as const) {
    if (before[flag] !== node[flag]) return `${flag} is ${node[flag]}`;
  }
  return null;
}

/**
 * Describes a manual fence confirmation, in which an administrator has confirmed that a node is powered off.
 */
export function fenceConfirmationText({ by, boot, text }: Word): string {
  return `was confirmed powered off by ${by} (boot ${boot})${text === '' ? '' : `: ${text}`}`;
}

/** Describes a successful watchdog test. */
export function watchdogTestText({ identity, boot, lived_ms, timeout_ms }: WatchdogTest): string {
  return `was reset by its watchdog (${identity}): boot ${boot} ended ${(lived_ms / 1000).toFixed(1)} s after the last keepalive (watchdog timeout: ${timeout_ms / 1000} s)`;
}

/** Describes the leader's attempt to power off an unreachable node. */
export function powerOffText({ state, tries, reason, result }: PowerOff): string {
  const attempt = tries > 1 ? `attempt ${tries}, ` : '';
  switch (state) {
    case 'begun':
      return `is being powered off: ${attempt}${reason}`;
    case 'done':
      return `was powered off: ${attempt}${result}; reason: ${reason}`;
    case 'failed':
      return `could not be powered off: ${attempt}${result}; reason for the attempt: ${reason}`;
  }
}

function describeInstance(
  instance: Instance,
  before: Instance | undefined,
  nodeName: (uuid: string) => string,
): string | Description | null {
  if (!before) return `created on ${nodeName(instance.owner.node)}`;
  if (before.owner.epoch !== instance.owner.epoch) {
    const evidence = instance.owner_log.at(-1)?.evidence;
    const summary = `assigned to ${nodeName(instance.owner.node)}, epoch ${instance.owner.epoch}`;
    return { text: `${summary} (${evidence?.kind}: ${evidence?.text})`, summary };
  }
  if (before.admin_state !== instance.admin_state) return `admin state set to ${instance.admin_state}`;
  return null;
}

function describeJob(job: Job): Description {
  const ops = withNames(job).ops.map(({ input }) => ({ op_id: input.OP_ID, subject: opSubject(input) }));
  return { text: `${job.status} ${jobSummary(job)}`, job: { status: job.status, ops } };
}

/**
 * Describes a change in the replicas of a mirrored disk or in their sync state. Returns null if there is
 * none.
 */
function describeCopies(
  disk: Disk,
  before: Disk | undefined,
  nodeName: (uuid: string) => string,
): string | null {
  const { mirror, iv_name } = disk;
  const was = before?.mirror;
  if (mirror === undefined || was === undefined) return null;
  const outdated = mirror.outdated?.find(({ node }) => !faultOn(was, node));
  if (outdated) return `${iv_name} has an unusable replica on ${nodeName(outdated.node)} (${outdated.fault})`;
  if (mirror.own_failed && !was.own_failed) return `${iv_name} returned an I/O error on the primary node`;
  if (mirror.in_sync.join() === was.in_sync.join() && mirror.nodes.join() === was.nodes.join()) return null;
  const behind = mirror.nodes.filter((node) => !mirror.in_sync.includes(node)).map(nodeName);
  if (mirror.nodes.length < 2) return `${iv_name} no longer has a secondary replica`;
  const [given_up] = was.nodes.filter((node) => !mirror.nodes.includes(node)).map(nodeName);
  if (given_up !== undefined)
    return `${iv_name} gets a new secondary replica on ${behind.join()}, replacing the one on ${given_up} (epoch ${mirror.epoch})`;
  return behind.length === 0
    ? `${iv_name} is in sync on ${mirror.nodes.map(nodeName).join(' and ')}`
    : `${iv_name} is out of sync on ${behind.join(' and ')}: only the replica on ${mirror.in_sync.map(nodeName).join(' and ')} is up to date (epoch ${mirror.epoch})`;
}

/**
 * The objects that exist when the agent starts. Without them, the first change of each object would be
 * reported as its creation.
 */
export interface KnownObjects {
  readonly nodes: readonly Node[];
  readonly instances: readonly Instance[];
  readonly disks: readonly Disk[];
  readonly jobs: readonly Job[];
}

export function createEventLog(
  nodeName: (uuid: string) => string,
  known: KnownObjects,
  projectUuid: (name: string) => string | undefined = () => undefined,
): EventLog {
  const events: (readonly [ClusterEvent, project: string | undefined])[] = [];
  const followers = new Set<Follower>();
  const last = {
    nodes: new Map(known.nodes.map((node) => [node.uuid, node])),
    instances: new Map(known.instances.map((instance) => [instance.uuid, instance])),
    disks: new Map(known.disks.map((disk) => [disk.uuid, disk])),
    jobs: new Map(known.jobs.map((job) => [jobKey(job.id), job])),
  };

  function note(
    index: number,
    time: number,
    kind: string,
    name: string,
    text: string | Description,
    instance?: Instance,
  ): void {
    const event = { index, time, kind, name, ...(typeof text === 'string' ? { text } : text) };
    const project = instance?.project && projectUuid(instance.project);
    events.push([event, project]);
    if (events.length > kept_events) events.splice(0, events.length - kept_events);
    for (const follower of followers) follower(event, project);
  }

  /** Notes a move between projects as two events, so that neither project learns the name of the other. */
  function noteMove(index: number, time: number, before: Instance, after: Instance): void {
    if (before.project) note(index, time, 'instance', before.name, `left project ${before.project}`, before);
    if (after.project) note(index, time, 'instance', after.name, `joined project ${after.project}`, after);
  }

  function remember<T>(known: Map<string, T>, key: string, value: T | null): T | undefined {
    const before = known.get(key);
    if (value === null) known.delete(key);
    else known.set(key, value);
    return before;
  }

  return {
    note,
    add(index, time, change) {
      if (change.table === 'nodes') {
        const node = change.value as Node | null;
        const before = remember(last.nodes, change.key, node);
        const text = node ? describeNode(node, before) : 'removed';
        if (text) note(index, time, 'node', (node ?? before)?.name ?? change.key, text);
        if (node?.ballooned && before && node.ballooned.serial !== before.ballooned?.serial)
          for (const { name, from_mib, to_mib, why } of node.ballooned.changes) {
            const summary = `ballooned from ${from_mib} to ${to_mib} MiB on ${node.name}`;
            note(
              index,
              time,
              'instance',
              name,
              { text: `${summary}: ${why}`, summary },
              [...last.instances.values()].find((instance) => instance.name === name),
            );
          }
        if (node?.noted && node.noted.condition !== before?.noted?.condition)
          note(index, time, 'node', node.name, `${node.noted.condition}: ${node.noted.reason}`);
      } else if (change.table === 'instances') {
        const instance = change.value as Instance | null;
        const before = remember(last.instances, change.key, instance);
        const text = instance ? describeInstance(instance, before, nodeName) : 'removed';
        if (text)
          note(index, time, 'instance', (instance ?? before)?.name ?? change.key, text, instance ?? before);
        if (instance && before && instance.project !== before.project)
          noteMove(index, time, before, instance);
      } else if (change.table === 'disks') {
        const disk = change.value as Disk | null;
        const before = remember(last.disks, change.key, disk);
        const text = disk && describeCopies(disk, before, nodeName);
        if (text)
          note(
            index,
            time,
            'instance',
            last.instances.get(disk.instance)?.name ?? disk.instance,
            text,
            last.instances.get(disk.instance),
          );
      } else if (change.table === 'jobs') {
        const job = change.value as Job | null;
        const before = remember(last.jobs, change.key, job);
        if (job && before?.status !== job.status) note(index, time, 'job', String(job.id), describeJob(job));
      }
    },
    follow(since, handler) {
      if (since > 0) for (const [event, project] of events) if (event.index > since) handler(event, project);
      followers.add(handler);
      return () => followers.delete(handler);
    },
  };
}
