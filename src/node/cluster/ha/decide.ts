/**
 * What the leader should do next about lost, rebooted and returning nodes and about instances that should run and do
 * not. Pure and total: same view, same actions. It proposes; evidence is looked at again when the entry is proposed,
 * and the entry carries `if epoch`. It must never act on an instance without evidence against its owner's boot, nor
 * twice at a time on one.
 */

import { byUuid } from '../../../config/by-uuid.ts';
import { soundNode } from '../../../config/ha/good-replica.ts';
import { waitsForHost } from '../../../config/ha/planned-shutdown.ts';
import { isProtected, nodesInSync } from '../../../config/ha/protected.ts';
import { remakeProblem } from '../../../config/ha/recreate.ts';
import { instancePriority } from '../../../config/ha/start-order.ts';
import { isWatcherPaused } from '../../../config/ha/watcher-pause.ts';
import type { Evidence, Instance, Node } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import { durationText } from './duration-text.ts';
import { evidenceFor, evidenceOn, isHealthy, isSuspect } from './evidence.ts';
import type { HaAction, HaView } from './ha-types.ts';
import { no_memory, observe, probationMs } from './observe.ts';
import { retryDelayMs, runsNot } from './repair/attempts.ts';
import type { HaWorld } from './world.ts';

export { evidenceFor, evidenceOn, isHealthy, isSuspect } from './evidence.ts';
export { calmMs, type HaMemory, no_memory, observe, stormThreshold } from './observe.ts';
export { retryDelayMs } from './repair/attempts.ts';
export type { HaWorld } from './world.ts';

/** Guests started at a time on one node: more would slow each other into their timeouts. */
export const max_starts_per_node = 4;
/** A guest whose disk answers errors may never get to the end of its shutdown. */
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

/** member → lost (→ fenced) → returning → member; null: stays what it is. */
function nodeHealth(
  world: HaWorld,
  node: Node,
  storm: boolean,
  calm_since_ms: number | undefined,
): HaAction | null {
  const heard = world.heard.get(node.uuid);
  // A new boot is logged first; whatever is decided then is conditional on it.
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

/** `fenced`: it has no power, and it was this cluster that switched it off. */
function lossOf({ boot, power_off }: Node, { kind }: Evidence): 'lost' | 'fenced' {
  return kind === 'power' && power_off?.boot === boot ? 'fenced' : 'lost';
}

/** Counted by this leader's own clock alone, anew after each election: wall clocks of two leaders may be hours apart. */
function isCalm(world: HaWorld, node: Node, calm_since_ms: number | undefined): boolean {
  if (!world.heard.has(node.uuid) || isSuspect(world, node.uuid)) return false;
  return calm_since_ms !== undefined && world.now_ms - calm_since_ms >= probationMs(world.ha);
}

/** Failovers and starts, highest priority first, within the limits per node. */
function repair(world: HaWorld, storm: boolean, held: string[]): readonly HaAction[] {
  const nodes = new Map(world.nodes.map((node) => [node.uuid, node]));
  const healthy = world.nodes.filter((node) => isHealthy(world, node));
  const starts = new Map<string, number>();
  const count = (node: string, by: number) => starts.set(node, (starts.get(node) ?? 0) + by);
  for (const instance of world.instances)
    if (world.starting?.has(instance.uuid)) count(instance.owner.node, 1);
  // Placement is not known yet for these: they may together use what the healthy nodes have left.
  let placed = 0;
  const free = () =>
    healthy.reduce((sum, node) => sum + Math.max(0, max_starts_per_node - (starts.get(node.uuid) ?? 0)), 0);
  const actions: HaAction[] = [];
  const failed = new Map(
    world.disks.filter(({ mirror }) => mirror?.own_failed).map((disk) => [disk.uuid, disk]),
  );
  // Nearly all instances of a large cluster are well: only the others are put in order.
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
        ? null
        : sound !== null && isHealthy(world, owner)
          ? leaveFailed(world, instance, owner, sound)
          : actionFor(world, instance, owner, storm, held);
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

/** It shut itself down, where it belongs, and is one of those that may. */
function isDownByUser(world: HaWorld, instance: Instance, owner: Node): boolean {
  const live = world.live.get(owner.uuid);
  const { uuid } = instance;
  const is_ended = live?.ended?.some((one) => one.uuid === uuid && one.epoch === instance.owner.epoch);
  if (is_ended !== true || world.cluster.enabled_user_shutdown !== true) return false;
  if (fillHvParams(world.cluster, instance)['user_shutdown'] !== true) return false;
  return isHealthy(world, owner) && needsStart(world, instance, owner);
}

function isWaiting(world: HaView, instance: Instance): boolean {
  const failure = world.failures.get(instance.uuid);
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
  // A boot that is heard but not logged yet owns nothing and can be given nothing.
  if (heard !== undefined && heard.boot > owner.boot) return null;
  const evidence = evidenceOn(world, instance);
  // Given up by a node that is back: it starts it anew, under another epoch.
  if (evidence === null || evidence.kind === 'released') {
    if (waitsForHost(instance, owner)) return null;
    if (isHealthy(world, owner) && needsStart(world, instance, owner)) return start(instance, owner);
    if (evidence === null) return null;
  }
  const reason = evidence.text;
  // Also of what was given up in an earlier boot: whoever else could take it may be drained.
  if (instance.owner.boot < owner.boot && isHealthy(world, owner)) {
    return { type: 'failover', instance: instance.uuid, target: owner.uuid, reason };
  }
  // Silence proves nothing of a guest that nobody ends on the silent host.
  if (evidence.kind === 'horizon' && !instance.guarded) return null;
  if (!isMovable(world, instance, owner)) {
    // Nothing is given up in a storm, whatever was said.
    if (storm || waitsForHost(instance, owner) || remakeProblem(world, instance, world.wall_s) !== null)
      return null;
    return {
      type: 'remake',
      instance: instance.uuid,
      reason: `its disks were lost with its node: ${reason}`,
    };
  }
  // Disarmed: a host that has rebooted is waited for.
  if (evidence.kind === 'boot' && owner.disarmed !== undefined) return null;
  if (storm && evidence.kind === 'horizon') {
    held.push(instance.uuid);
    return null;
  }
  return { type: 'failover', instance: instance.uuid, target: null, reason };
}

/** Its own copy of a disk has failed: it goes to the other one, running or not, or is left as it is. */
function leaveFailed(world: HaWorld, instance: Instance, owner: Node, sound: Node): Repair | null {
  if (!isMovable(world, instance, owner)) return null;
  const reason = `I/O error on its disk on ${owner.name}; the replica on ${sound.name} is intact`;
  return {
    type: 'failover',
    instance: instance.uuid,
    target: sound.uuid,
    reason,
    shutdown_timeout_s: failed_shutdown_s,
  };
}

/** Whether repair may start it on another node at all. */
export function isMovable(world: HaWorld, instance: Instance, owner: Node): boolean {
  if (waitsForHost(instance, owner)) return false;
  const disks = instance.disks.flatMap((uuid) => byUuid(world.disks, uuid) ?? []);
  const group = world.groups.find((candidate) => candidate.uuid === owner.group) ?? null;
  // A disk that the configuration does not know is no reason to believe that it is reachable.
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
  return live !== undefined && runsNot(instance, live, world.now_ms, world.job_ended_at_ms);
}
