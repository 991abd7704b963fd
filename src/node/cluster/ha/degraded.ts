/**
 * Nodes that say that they are not well, or whose clocks are wrong (docs/reference/repair.md, "Degraded nodes"): what of it is recorded, and which
 * guest leaves next. Pure.
 *
 * Never: more than one guest at a time, in a storm, where many nodes say so at once, or sooner after a failure than its
 * back-off allows, whoever led then.
 */

import { byUuid } from '../../../config/by-uuid.ts';
import { ailingNodes } from '../../../config/ha/degraded.ts';
import { autorepairPolicy, permitsMigration } from '../../../config/ha/protected.ts';
import { instancePriority } from '../../../config/ha/start-order.ts';
import type { Ailing, Instance, Job, Node } from '../../../config/model.ts';
import { canMigrate } from '../../../ops/planning/can-migrate.ts';
import { isHealthy } from './evidence.ts';
import { calmMs } from './observe.ts';
import { runsNot } from './repair/attempts.ts';
import type { HaWorld } from './world.ts';

/** A node is well again when it has said so for this many times of calm: ten minutes with the default lease. */
const calms_until_healthy = 10;
/** By then every other host has looked at itself too: what comes over all of them at once is noticed before a guest is moved. */
const calms_until_left = 2;
/** Of the bound, below which a clock that was off is as good as others again. */
const still_off = 0.8;
const first_retry_s = 60;
const last_retry_s = 3_600;

/** What is wrong with a node; `text` '': nothing. */
type Found = Omit<Ailing, 'since'>;

/** Since when, by this leader's own clock, nothing is wrong any more with each node that is recorded as ailing. */
export function healthySince(
  before: ReadonlyMap<string, number>,
  world: HaWorld,
): ReadonlyMap<string, number> {
  return new Map(
    world.nodes.flatMap((node) => {
      if (node.ailing === undefined || wrongWith(world, node)?.text !== '') return [];
      return [[node.uuid, before.get(node.uuid) ?? world.now_ms]];
    }),
  );
}

/** What is to be recorded; '' for a node that is well again. */
export function degradedChanges(
  world: HaWorld,
  healthy_since_ms: ReadonlyMap<string, number>,
): readonly ({ readonly node: string } & Found)[] {
  return world.nodes.flatMap((node) => {
    const { uuid, ailing } = node;
    const found = wrongWith(world, node);
    if (found !== null && found.text !== '')
      return found.text === ailing?.text ? [] : [{ node: uuid, ...found }];
    const since_ms = healthy_since_ms.get(uuid);
    if (since_ms === undefined || world.now_ms - since_ms < calms_until_healthy * calmMs(world.ha)) return [];
    return [{ node: uuid, text: '' }];
  });
}

/** null: it has not been heard of lately. */
function wrongWith(world: HaWorld, node: Node): Found | null {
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
 * 0: not by too much. What is recorded stands until it is measured by this leader, and as long as it is about right: a clock at
 * the very bound does not come and go.
 */
function clockOff({ clocks_off, ha, nodes }: HaWorld, { uuid, ailing }: Node): number {
  const recorded = ailing?.clock_off ?? 0;
  // Of two nobody can tell which is wrong.
  if (nodes.length < 3) return 0;
  const off = clocks_off?.get(uuid);
  if (off === undefined) return recorded;
  const bound = ha.drift / 2;
  if (Math.abs(off) < still_off * bound) return 0;
  if (recorded !== 0 && Math.abs(off - recorded) <= Math.max(bound, Math.abs(recorded) / 4)) return recorded;
  return Math.abs(off) > bound ? off : recorded;
}

export interface Leaving {
  readonly instance: string;
  readonly reason: string;
  /** Of attempts in a row, this one included. */
  readonly count: number;
}

/** The guest that is to leave an ailing node now, the most important first; null: none, or not now. */
export function toLeave(world: HaWorld, jobs: readonly Job[]): Leaving | null {
  if (world.memory?.storm.on !== false) return null;
  const ailing = ailingNodes(world.nodes);
  if (ailing.size === 0) return null;
  const nodes = new Map(
    world.nodes
      // The job that empties a host before it is shut down sees to its guests.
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
  // A former leader's clock may have been ahead, by anything.
  return ailing !== undefined && Math.abs(wall_s - ailing.since) * 1000 >= calms_until_left * calmMs(ha);
}

/** Its guest runs, on a host that can still send it, nobody works on it, and repair may. */
function mayLeave(world: HaWorld, instance: Instance): boolean {
  const owner = byUuid(world.nodes, instance.owner.node);
  const live = world.live.get(instance.owner.node);
  if (instance.admin_state !== 'up' || !canMigrate(world.cluster, instance) || world.busy.has(instance.uuid))
    return false;
  if (owner === undefined || live === undefined || !isHealthy(world, owner)) return false;
  if (owner.boot !== instance.owner.boot || runsNot(instance, live, world.now_ms, world.job_ended_at_ms))
    return false;
  const group = world.groups.find(({ uuid }) => uuid === owner.group) ?? null;
  return permitsMigration(autorepairPolicy(world.cluster, group, instance, world.wall_s, owner));
}

const isMigration = ({ ops }: Job): boolean =>
  ops[0]?.input.OP_ID === 'OP_INSTANCE_MIGRATE' && ops[0].input['skein_repair'] === true;

/**
 * How often it failed to leave since it last did; null: it is too early to try again. Told by the jobs in the log, so that
 * a new leader waits as long.
 */
function failuresInARow(repairs: readonly Job[], name: string, wall_s: number): number | null {
  const own = repairs
    .filter(({ ops }) => ops[0]?.input['instance_name'] === name)
    .sort((a, b) => b.id - a.id);
  const good = own.findIndex(({ status }) => status === 'success');
  const count = good < 0 ? own.length : good;
  if (count === 0) return 0;
  const wait_s = Math.min(first_retry_s * 2 ** Math.min(count - 1, 20), last_retry_s);
  // A former leader's clock may have been ahead, by anything.
  return Math.abs(wall_s - (own[0]!.end_timestamp ?? 0)) < wait_s ? null : count;
}
