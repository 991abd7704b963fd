/**
 * Nodes whose hosts were shut down in order and are back: they are undrained, and what left them returns. Pure.
 *
 * Never: while the job that empties the node runs, or before it has been heard for as long as any node that returns has to
 * be: a host that is about to go down is heard as well.
 */
import type { Job, Node } from '../../../config/model.ts';
import { goDownJob } from '../../../ops/planning/going-down.ts';
import { isHealthy } from './evidence.ts';
import { calmMs } from './observe.ts';
import type { HaWorld } from './world.ts';

/** So many times of calm are waited for hosts that have what is to return. */
const most_calms = 10;
/** What could not be begun is tried again after so long. */
const retry_s = 600;

/** Since when, by this leader's own clock, each node that is to return is well without a gap, and nobody empties it. */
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
      // It may be waiting for the guests of other hosts.
      .filter(({ uuid }) => world.live.get(uuid)?.shutting_down !== true)
      .map(({ uuid }) => [uuid, before.get(uuid) ?? world.now_ms]),
  );
}

/** What left it is on hosts that are not well yet, or go down themselves: the whole room is switched off, say. */
function awaitsOthers(world: HaWorld, { uuid }: Node): boolean {
  const ready = world.nodes.filter(
    (node) =>
      node.uuid === uuid ||
      (node.returns === undefined && node.health === 'member' && isHealthy(world, node)),
  );
  const there = new Set(ready.map((node) => node.uuid));
  return world.instances.some(({ home, owner }) => home === uuid && !there.has(owner.node));
}

/** Who is back, with a request id that makes it one job whoever asks, for a while. */
export function backHome(
  world: HaWorld,
  since_ms: ReadonlyMap<string, number>,
): readonly { readonly node: Node; readonly request_id: string }[] {
  return world.nodes.flatMap((node) => {
    const since = since_ms.get(node.uuid);
    if (since === undefined || world.now_ms - since < calmMs(world.ha)) return [];
    if (world.now_ms - since < most_calms * calmMs(world.ha) && awaitsOthers(world, node)) return [];
    const turn = Math.floor(world.wall_s / retry_s);
    return [{ node, request_id: `back:${node.uuid}:${node.boot}:${turn}` }];
  });
}
