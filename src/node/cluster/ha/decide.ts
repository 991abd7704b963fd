/**
 * Decides what the leader does about lost, rebooted and returning nodes, and about guests that should run but
 * do not. The same input always gives the same actions. They are only proposals: the evidence is checked
 * again when the Raft entry is proposed, and that entry is conditional on the instance's epoch, which rises
 * with each change of owner.
 *
 * An instance must never be taken from an unreachable node (its "owner") without evidence, which is proof
 * that the guest no longer runs there. It must never have two repairs at once. `horizon` is the evidence that
 * the failover timeout has passed. A "storm" is a mass failure, during which that evidence alone is not acted
 * on.
 */

import { byUuid } from '../../../config/by-uuid.ts';
import { soundNode } from '../../../config/ha/good-replica.ts';
import { waitsForHost } from '../../../config/ha/planned-shutdown.ts';
import { isProtected, nodesInSync } from '../../../config/ha/protected.ts';
import { remakeProblem } from '../../../config/ha/recreate.ts';
import { instancePriority } from '../../../config/ha/start-order.ts';
import { isWatcherPaused } from '../../../config/ha/watcher-pause.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Evidence, Instance, Node } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import { durationText } from './duration-text.ts';
import { evidenceFor, evidenceOn, isHealthy, isSuspect } from './evidence.ts';
import type { HaAction } from './ha-types.ts';
import { no_memory, observe, probationMs } from './observe.ts';
import { isReportedDown, retryDelayMs } from './repair/attempts.ts';
import { leaveStalledPrimary } from './repair/stalled-primaries.ts';
import { switchedRepair } from './repair/switched-guests.ts';
import type { HaWorld } from './world.ts';

export { evidenceFor, evidenceOn, isHealthy, isSuspect } from './evidence.ts';
export { calmMs, type HaMemory, no_memory, observe, stormThreshold } from './observe.ts';
export { retryDelayMs } from './repair/attempts.ts';
export type { HaWorld } from './world.ts';

/**
 * Repair starts at most this many guests on one node at a time, because more would slow each other down until
 * they time out. Repairs that have no target node yet are limited only in total.
 */
export const max_starts_per_node = 4;
/**
 * This shutdown timeout is short, because a guest whose disk returns errors may never finish shutting down.
 */
const failed_shutdown_s = 10;

/** Sorts by priority, then by name. */
export function inRepairOrder(a: Instance, b: Instance): number {
  return instancePriority(b) - instancePriority(a) || (a.name < b.name ? -1 : a.name > b.name ? 1 : 0);
}

export function decide(world: HaWorld): readonly HaAction[] {
  const memory = world.memory ?? observe(no_memory, world);
  const storm = memory.storm.on;
  const health = world.nodes
    .map((node) => nodeHealth(world, node, storm, memory.calm_since_ms.get(node.uuid)))
    .filter((action) => action !== null);
  const held: string[] = [];
  const repairs = isWatcherPaused(world.cluster.tags, world.wall_s) ? [] : repair(world, storm, held);
  if (!storm) return [...health, ...repairs];
  const silent = memory.suspect_since_ms.size;
  const waiting =
    held.length === 0 ? '' : ` for ${held.length} ${held.length === 1 ? 'instance' : 'instances'}`;
  const reason = `${silent} of ${world.nodes.length} nodes became unreachable together; automatic failover is on hold${waiting} until nodes return or an operator resumes it`;
  return [{ type: 'hold', reason }, ...health, ...repairs];
}

/**
 * Returns the node's next change of health, or null for no change. The order is `member` (healthy), `lost`,
 * possibly `fenced`, `returning`, and `member` again.
 */
function nodeHealth(
  world: HaWorld,
  node: Node,
  storm: boolean,
  calm_since_ms: number | undefined,
): HaAction | null {
  const heard = world.heard.get(node.uuid);
  // The node has rebooted. Its new boot number must be in the Raft log first, because each change is
  // conditional on it.
  if (heard !== undefined && heard.boot > node.boot) return null;
  const become = (health: Node['health'], reason: string): HaAction => ({
    type: 'node-health',
    node: node.uuid,
    health,
    reason,
    if_boot: node.boot,
  });
  switch (node.health) {
    case 'member':
    case 'returning': {
      const evidence = evidenceFor(world, node.uuid);
      if (evidence !== null)
        return storm && evidence.kind !== 'power' && evidence.kind !== 'word'
          ? null
          : become(lossOf(node, evidence), evidence.text);
      if (node.health === 'member') return null;
      return isCalm(world, node, calm_since_ms)
        ? become('member', `heartbeats were stable for ${durationText(probationMs(world.ha))}`)
        : null;
    }
    case 'lost':
    case 'fenced': {
      const evidence = node.health === 'lost' ? evidenceFor(world, node.uuid) : null;
      if (evidence !== null && lossOf(node, evidence) === 'fenced') return become('fenced', evidence.text);
      return heard !== undefined && !isSuspect(world, node.uuid)
        ? become(
            'returning',
            `reachable again; it accepts instances after ${durationText(probationMs(world.ha))} of stable heartbeats`,
          )
        : null;
    }
  }
}

/** A node is `fenced`, and not merely `lost`, if it has no power and this cluster switched it off. */
function lossOf({ boot, power_off }: Node, { kind }: Evidence): 'lost' | 'fenced' {
  return kind === 'power' && power_off?.boot === boot ? 'fenced' : 'lost';
}

/**
 * Whether a returning node has been reachable for its whole probation. Each new leader starts counting again
 * on its own clock, because the wall clocks of two leaders may be hours apart.
 */
function isCalm(world: HaWorld, node: Node, calm_since_ms: number | undefined): boolean {
  if (!world.heard.has(node.uuid) || isSuspect(world, node.uuid)) return false;
  return calm_since_ms !== undefined && world.now_ms - calm_since_ms >= probationMs(world.ha);
}

/** Returns the failovers and starts to do now, highest priority first, within the limits per node. */
function repair(world: HaWorld, storm: boolean, held: string[]): readonly HaAction[] {
  const nodes = new Map(world.nodes.map((node) => [node.uuid, node]));
  const healthy = world.nodes.filter((node) => isHealthy(world, node));
  const starts = new Map<string, number>();
  const count = (node: string, by: number) => starts.set(node, (starts.get(node) ?? 0) + by);
  for (const instance of world.instances)
    if (world.starting?.has(instance.uuid)) count(instance.owner.node, 1);
  // This counts the repairs that have no target node yet. Together they may use the free start slots of
  // healthy nodes.
  let placed = 0;
  const free = () =>
    healthy.reduce((sum, node) => sum + Math.max(0, max_starts_per_node - (starts.get(node.uuid) ?? 0)), 0);
  const actions: HaAction[] = [];
  const failed = new Map(
    world.disks
      .filter(({ mirror }) => mirror?.own_failed || mirror?.outdated)
      .map((disk) => [disk.uuid, disk]),
  );
  // Nearly all instances of a large cluster need no repair, so only those that do are collected and sorted.
  const queue: { readonly instance: Instance; readonly wanted: Repair | UserDown }[] = [];
  for (const instance of world.instances) {
    if (instance.admin_state !== 'up' || world.busy.has(instance.uuid)) continue;
    const owner = nodes.get(instance.owner.node);
    if (owner === undefined) continue;
    const sound = soundNode(
      instance,
      (uuid) => failed.get(uuid),
      (uuid) => nodes.get(uuid),
    );
    const wanted = isDownByUser(world, instance, owner)
      ? ({ type: 'user-down', instance: instance.uuid } as const)
      : isWaiting(world, instance)
        ? leaveUnableNode(world, instance, owner)
        : sound !== null && isHealthy(world, owner)
          ? leaveFailedReplica(world, instance, owner, sound)
          : (leaveStalledPrimary(world, instance, owner) ??
            leaveUnableNode(world, instance, owner) ??
            actionFor(world, instance, owner, storm, held));
    if (wanted !== null) queue.push({ instance, wanted });
  }
  queue.sort((a, b) => inRepairOrder(a.instance, b.instance));
  for (const { instance, wanted } of queue) {
    if (wanted.type === 'user-down') {
      actions.push(wanted);
      continue;
    }
    const on =
      wanted.type === 'start' ? instance.owner.node : wanted.type === 'failover' ? wanted.target : null;
    if (on === null) {
      if (placed >= free()) continue;
      placed += 1;
    } else {
      if ((starts.get(on) ?? 0) >= max_starts_per_node) continue;
      count(on, 1);
    }
    actions.push(wanted);
  }
  return actions;
}

/** Whether the guest shut itself down on its current owner, and `user_shutdown` allows it to stay down. */
function isDownByUser(world: HaWorld, instance: Instance, owner: Node): boolean {
  const live = world.live.get(owner.uuid);
  const { uuid } = instance;
  const is_ended = live?.ended?.some((one) => one.uuid === uuid && one.epoch === instance.owner.epoch);
  if (is_ended !== true || world.cluster.enabled_user_shutdown !== true) return false;
  if (fillHvParams(world.cluster, instance)['user_shutdown'] !== true) return false;
  return isHealthy(world, owner) && needsStart(world, instance, owner);
}

function isWaiting(world: HaWorld, instance: Instance): boolean {
  const failure = world.failures.get(instance.uuid);
  // Skip the retry delay. After it, the cause of the failed migration may be gone, and the restart would be
  // needless.
  if (failure !== undefined && switchedRepair(world, instance) === 'restart') return false;
  return failure !== undefined && world.now_ms - failure.at_ms < retryDelayMs(failure.count);
}

type Repair = Extract<HaAction, { type: 'failover' | 'remake' | 'start' }>;
type UserDown = Extract<HaAction, { type: 'user-down' }>;

function actionFor(
  world: HaWorld,
  instance: Instance,
  owner: Node,
  storm: boolean,
  held: string[],
): Repair | null {
  const heard = world.heard.get(owner.uuid);
  // The owner has rebooted. It cannot own or receive an instance until the Raft log has its new boot number.
  if (heard !== undefined && heard.boot > owner.boot) return null;
  const evidence = evidenceOn(world, instance);
  // `released` means that the owner stopped the guest and gave it up. If that node is healthy again, it
  // restarts the guest itself, under a new epoch.
  if (evidence === null || evidence.kind === 'released') {
    if (waitsForHost(instance, owner)) return null;
    if (isHealthy(world, owner) && needsStart(world, instance, owner)) return start(instance, owner);
    if (evidence === null) return null;
  }
  const reason = evidence.text;
  // A rebooted, healthy owner takes the instance again. That includes an instance that it released in an
  // earlier boot, because all other possible nodes may be drained.
  if (instance.owner.boot < owner.boot && isHealthy(world, owner)) {
    return { type: 'failover', instance: instance.uuid, target: owner.uuid, reason };
  }
  // A host without a lease stops only its HA-managed (`guarded`) guests, so the timeout proves nothing about
  // others.
  if (evidence.kind === 'horizon' && !instance.guarded) return null;
  if (!isMovable(world, instance, owner)) {
    // Re-creating an instance abandons its data. That never happens in a mass failure, whatever the evidence
    // is.
    if (storm || waitsForHost(instance, owner) || remakeProblem(world, instance, world.wall_s) !== null)
      return null;
    return {
      type: 'remake',
      instance: instance.uuid,
      reason: `its disks were lost with its node: ${reason}`,
    };
  }
  // While HA is disarmed (temporarily switched off), the instances of a rebooted host wait for that host
  // instead of failing over.
  if (evidence.kind === 'boot' && owner.disarmed !== undefined) return null;
  if (storm && evidence.kind === 'horizon') {
    held.push(instance.uuid);
    return null;
  }
  return { type: 'failover', instance: instance.uuid, target: null, reason };
}

/**
 * Handles an instance whose primary replica has failed. Whether or not its guest runs, it fails over to
 * `sound`, the node with the intact replica. If it may not move, nothing is done.
 */
function leaveFailedReplica(world: HaWorld, instance: Instance, owner: Node, sound: Node): Repair | null {
  if (!isMovable(world, instance, owner)) return null;
  const has_error = instance.disks.some((uuid) => byUuid(world.disks, uuid)?.mirror?.own_failed);
  const cause = has_error ? 'I/O error on its disk' : 'its replica is outdated or missing';
  const reason = `${cause} on ${owner.name}; the replica on ${sound.name} is intact`;
  return {
    type: 'failover',
    instance: instance.uuid,
    target: sound.uuid,
    reason,
    shutdown_timeout_s: failed_shutdown_s,
    ...(switchedRepair(world, instance) === 'migrate' && { live: true }),
  };
}

/**
 * A guest that its own node has failed to start is tried elsewhere. That belongs to the same attempt, so it
 * has no delay.
 */
function leaveUnableNode(world: HaWorld, instance: Instance, owner: Node): Repair | null {
  if (world.failures.get(instance.uuid)?.try_elsewhere !== true) return null;
  if (!levelHas(world.cluster.feature_level, 'the repair of partial failures')) return null;
  if (!isHealthy(world, owner) || owner.disarmed !== undefined || !needsStart(world, instance, owner))
    return null;
  const has_other_node = world.nodes.some((node) => node !== owner && isHealthy(world, node));
  if (!has_other_node || !isMovable(world, instance, owner)) return null;
  const reason = `it does not start or keep running on ${owner.name}`;
  return { type: 'failover', instance: instance.uuid, target: null, reason, does_not_start: true };
}

/** Whether automatic repair may start the instance on another node at all. */
export function isMovable(world: HaWorld, instance: Instance, owner: Node): boolean {
  if (waitsForHost(instance, owner)) return false;
  const disks = instance.disks.flatMap((uuid) => byUuid(world.disks, uuid) ?? []);
  const group = world.groups.find((candidate) => candidate.uuid === owner.group) ?? null;
  // If a disk is missing from the configuration, it cannot be assumed that another node can reach it.
  if (disks.length !== instance.disks.length) return false;
  const copies = nodesInSync(disks);
  if (copies !== null) {
    const elsewhere = world.nodes.filter(({ uuid }) => uuid !== owner.uuid && copies.has(uuid));
    if (!elsewhere.some((node) => isHealthy(world, node))) return false;
  }
  return isProtected(world.cluster, instance, disks, group, world.wall_s, owner);
}

function start(instance: Instance, owner: Node): Repair {
  return { type: 'start', instance: instance.uuid, reason: `should be running on ${owner.name} but is not` };
}

function needsStart(world: HaWorld, instance: Instance, owner: Node): boolean {
  const live = world.live.get(owner.uuid);
  return live !== undefined && isReportedDown(instance, live, world.now_ms, world.job_ended_at_ms);
}
