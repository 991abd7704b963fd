/**
 * Pure functions that decide when a node is back from a planned shutdown, so that the leader can undrain it
 * and move its instances back to it, their "home".
 *
 * A host that is about to shut down also sends heartbeats. A node is therefore not back while the job that
 * evacuates it runs, or before it has been healthy for `calmMs` (60 s by default).
 */
import type { Job, Node } from '../../../config/model.ts';
import { goDownJob } from '../../../ops/planning/going-down.ts';
import { isHealthy } from './evidence.ts';
import { calmMs } from './observe.ts';
import type { HaWorld } from './world.ts';

/**
 * A node that is back waits at most this many times `calmMs` until the nodes that now have its instances are
 * healthy too.
 */
const max_calms = 10;
/**
 * The request ID of the job that brings the instances back changes at this interval, so that a job which
 * could not begin is submitted again.
 */
const retry_s = 600;

/**
 * Returns, for each node that is expected back, since when it has been continuously healthy without an
 * evacuation job. The times are on this leader's clock.
 */
export function backSince(
  before: ReadonlyMap<string, number>,
  world: HaWorld,
  jobs: () => readonly Job[],
): ReadonlyMap<string, number> {
  const returning = world.nodes.filter((node) => node.returns !== undefined || node.awaits_instances);
  if (returning.length === 0) return returning.length === before.size ? before : new Map();
  const all = jobs();
  return new Map(
    returning
      .filter(
        (node) => node.health === 'member' && isHealthy(world, node) && goDownJob(all, node) === undefined,
      )
      // A host that is shutting down may stay reachable while it waits for the guests of other hosts.
      .filter(({ uuid }) => world.live.get(uuid)?.shutting_down !== true)
      .map(({ uuid }) => [uuid, before.get(uuid) ?? world.now_ms]),
  );
}

/**
 * Whether an instance that left this node is on a node that is not healthy yet or is shutting down too, as
 * happens when a whole server room is switched off.
 */
function awaitsOthers(world: HaWorld, { uuid }: Node): boolean {
  const ready = world.nodes.filter(
    (node) =>
      node.uuid === uuid ||
      (node.returns === undefined && node.health === 'member' && isHealthy(world, node)),
  );
  const there = new Set(ready.map((node) => node.uuid));
  return world.instances.some(({ home, owner }) => home === uuid && !there.has(owner.node));
}

/**
 * Returns the nodes that are back. Each has a request id that is the same on any leader within one `retry_s`
 * period, so repeated submissions create only one job.
 */
export function backHome(
  world: HaWorld,
  since_ms: ReadonlyMap<string, number>,
): readonly { readonly node: Node; readonly request_id: string }[] {
  return world.nodes.flatMap((node) => {
    const since = since_ms.get(node.uuid);
    if (since === undefined || world.now_ms - since < calmMs(world.ha)) return [];
    if (world.now_ms - since < max_calms * calmMs(world.ha) && awaitsOthers(world, node)) return [];
    const turn = Math.floor(world.wall_s / retry_s);
    return [{ node, request_id: `back:${node.uuid}:${node.boot}:${turn}` }];
  });
}
