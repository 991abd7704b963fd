/**
 * Pure functions that decide what the Raft log records about degraded (`ailing`) nodes, which report a fault
 * or have a wrong clock rate (docs/reference/repair.md, "Degraded nodes").
 */

import type { Ailing, Node } from '../../../config/model.ts';
import { calmMs } from './observe.ts';
import type { HaWorld } from './world.ts';

/**
 * A node is healthy again after this many times `calmMs` (observe.ts) without a fault: ten minutes with the
 * default lease.
 */
const calms_until_healthy = 10;
/** A wrong clock is accepted again when its rate error falls below this fraction of the allowed error. */
const clock_recovery_ratio = 0.8;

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
