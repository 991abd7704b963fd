/**
 * Pure functions for degraded (`ailing`) nodes, which report a fault or have a wrong clock rate. They decide
 * what the Raft log records, and which guest migrates away next (docs/reference/repair.md, "Degraded nodes").
 *
 * Only one guest migrates at a time. None does during a mass failure, or if many nodes are degraded at once.
 * The back-off after a failed migration also holds across a change of leader.
 */

import { byUuid } from '../../../config/by-uuid.ts';
import { ailingNodes } from '../../../config/ha/degraded.ts';
import { autorepairPolicy, permitsMigration } from '../../../config/ha/protected.ts';
import { instancePriority } from '../../../config/ha/start-order.ts';
import type { Ailing, Instance, Job, Node } from '../../../config/model.ts';
import { canMigrate } from '../../../ops/planning/can-migrate.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { isHealthy } from './evidence.ts';
import { calmMs } from './observe.ts';
import { isReportedDown } from './repair/attempts.ts';
import type { HaWorld } from './world.ts';

/**
 * A node is healthy again after this many times `calmMs` (observe.ts) without a fault: ten minutes with the
 * default lease.
 */
const calms_until_healthy = 10;
/**
 * Guests leave a node after it has been degraded for this many times `calmMs`. By then the other hosts should
 * have checked themselves too, so a fault that affects all of them is noticed before any guest moves.
 */
const calms_until_evacuation = 2;
/** A wrong clock is accepted again when its rate error falls below this fraction of the allowed error. */
const clock_recovery_ratio = 0.8;
const first_retry_s = 60;
const last_retry_s = 3_600;

/** A node's fault. `text` is empty if it has none. */
type Found = Omit<Ailing, 'since'>;

/**
 * Returns, for each node that is still recorded as degraded, since when it has had no fault, on this leader's
 * clock.
 */
export function healthySince(
  before: ReadonlyMap<string, number>,
  world: HaWorld,
): ReadonlyMap<string, number> {
  return new Map(
    world.nodes.flatMap((node) => {
      if (node.ailing === undefined || faultOf(world, node)?.text !== '') return [];
      return [[node.uuid, before.get(node.uuid) ?? world.now_ms]];
    }),
  );
}

/**
 * Returns the changed faults that the Raft log should record. `text` is empty for a node that is healthy
 * again.
 */
export function degradedChanges(
  world: HaWorld,
  healthy_since_ms: ReadonlyMap<string, number>,
): readonly ({ readonly node: string } & Found)[] {
  return world.nodes.flatMap((node) => {
    const { uuid, ailing } = node;
    const found = faultOf(world, node);
    if (found !== null && found.text !== '')
      return found.text === ailing?.text ? [] : [{ node: uuid, ...found }];
    const since_ms = healthy_since_ms.get(uuid);
    if (since_ms === undefined || world.now_ms - since_ms < calms_until_healthy * calmMs(world.ha)) return [];
    return [{ node: uuid, text: '' }];
  });
}

/** Returns the node's current fault, or null if the node has sent no report within one lease. */
function faultOf(world: HaWorld, node: Node): Found | null {
  const report = world.live.get(node.uuid);
  if (report === undefined || report.age_ms > world.ha.lease_ms) return null;
  const own = report.ailing ?? '';
  const clock_off = clockOff(world, node);
  if (clock_off === 0) return { text: own };
  const percent = Math.abs(100 * clock_off).toFixed(1);
  const clock = `its clock is ${percent} % too ${clock_off > 0 ? 'fast' : 'slow'}`;
  return { text: own === '' ? clock : `${own}; ${clock}`, clock_off };
}

/**
 * Returns the rate error of the node's clock as a fraction, or 0 if it is tolerable. The recorded value is
 * kept until this leader has measured a clearly different one, so that a clock near the limit does not make
 * the node flap.
 */
function clockOff({ clocks_off, ha, nodes }: HaWorld, { uuid, ailing }: Node): number {
  const recorded = ailing?.clock_off ?? 0;
  // With only two clocks, it is impossible to tell which one is wrong.
  if (nodes.length < 3) return 0;
  const off = clocks_off?.get(uuid);
  if (off === undefined) return recorded;
  const bound = ha.drift / 2;
  if (Math.abs(off) < clock_recovery_ratio * bound) return 0;
  if (recorded !== 0 && Math.abs(off - recorded) <= Math.max(bound, Math.abs(recorded) / 4)) return recorded;
  return Math.abs(off) > bound ? off : recorded;
}

export interface Leaving {
  readonly instance: string;
  readonly reason: string;
  /** The number of consecutive attempts to migrate the instance, including this one. */
  readonly count: number;
}

/**
 * Returns the guest that should migrate off a degraded node now, highest priority first, or null if none
 * should.
 */
export function nextToMigrate(world: HaWorld, jobs: readonly Job[]): Leaving | null {
  if (world.memory?.storm.on !== false) return null;
  const ailing = ailingNodes(world.nodes);
  if (ailing.size === 0) return null;
  const nodes = new Map(
    world.nodes
      // A node with `returns` set is in a planned shutdown, whose own job moves its guests.
      .filter((node) => ailing.has(node.uuid) && node.returns === undefined && isDegradedForLong(world, node))
      .map((node) => [node.uuid, node]),
  );
  const wanted = world.instances
    .filter((instance) => nodes.has(instance.owner.node) && mayLeave(world, instance))
    .sort((a, b) => instancePriority(b) - instancePriority(a) || (a.name < b.name ? -1 : 1));
  if (wanted.length === 0) return null;
  const repairs = jobs.filter(isMigration);
  if (repairs.some(({ end_timestamp }) => end_timestamp === null)) return null;
  for (const { uuid, name, owner } of wanted) {
    const count = failuresInARow(repairs, name, world.wall_s);
    if (count === null) continue;
    const node = nodes.get(owner.node)!;
    return {
      instance: uuid,
      reason: `node ${node.name} is degraded: ${node.ailing!.text}`,
      count: count + 1,
    };
  }
  return null;
}

function isDegradedForLong({ ha, wall_s }: HaWorld, { ailing }: Node): boolean {
  // The absolute value is used because an earlier leader may have recorded a time that is far in the future.
  return (
    ailing !== undefined && Math.abs(wall_s - ailing.since) * 1000 >= calms_until_evacuation * calmMs(ha)
  );
}

/**
 * Whether the guest runs on a node that can still migrate it, no job uses it, and its repair policy allows
 * that.
 */
function mayLeave(world: HaWorld, instance: Instance): boolean {
  const owner = byUuid(world.nodes, instance.owner.node);
  const live = world.live.get(instance.owner.node);
  if (instance.admin_state !== 'up' || !canMigrate(world.cluster, instance) || world.busy.has(instance.uuid))
    return false;
  if (owner === undefined || live === undefined || !isHealthy(world, owner)) return false;
  if (
    owner.boot !== instance.owner.boot ||
    isReportedDown(instance, live, world.now_ms, world.job_ended_at_ms)
  )
    return false;
  const group = world.groups.find(({ uuid }) => uuid === owner.group) ?? null;
  return permitsMigration(autorepairPolicy(world.cluster, group, instance, world.wall_s, owner));
}

const isMigration = ({ ops }: Job): boolean =>
  ops[0]?.input.OP_ID === 'OP_INSTANCE_MIGRATE' && ops[0].input['skein_repair'] === true;

/**
 * Returns how many of the instance's repair migrations have failed since the last successful one, or null if
 * it is too early to retry. It reads the replicated jobs, so that a new leader keeps the same back-off.
 */
function failuresInARow(repairs: readonly Job[], name: string, wall_s: number): number | null {
  const own = repairs
    .filter(({ ops }) => ops[0]?.input['instance_name'] === name)
    .sort((a, b) => b.id - a.id);
  const good = own.findIndex(({ status }) => status === 'success');
  const count = good < 0 ? own.length : good;
  if (count === 0) return 0;
  const wait_s = backoffDelay(first_retry_s, last_retry_s, count - 1);
  // The absolute value is used because an earlier leader may have recorded a time that is far in the future.
  return Math.abs(wall_s - (own[0]!.end_timestamp ?? 0)) < wait_s ? null : count;
}
