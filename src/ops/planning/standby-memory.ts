/**
 * Keeps the guests of projects (tenants) from taking the memory that the standbys on a node need. A standby
 * is the stopped copy of another cluster's instance, which must be able to start here after a disaster.
 */

import { jobKey } from '../../config/keys.ts';
import { isRemoved } from '../../config/sites/life.ts';
import type { WantedInstance } from '../../placement/placement-ask.ts';
import type { RunContext } from '../engine/op-context.ts';
import type { ChosenInstance } from '../placement-types.ts';
import { leastMemory } from './ballooning.ts';
import { noCapacity } from './no-capacity.ts';

/**
 * Returns the memory in MiB that the standbys on a node need. A standby that is larger than the node is not
 * counted, because it could not start anyway.
 */
function standbyMemory({ state, ports }: RunContext, node: string): number {
  return state
    .find('instances', `owner ${node}`)
    .filter(({ uuid, admin_state }) => {
      const replica = state.get('site_replicas', uuid);
      return (
        admin_state === 'down' &&
        (replica?.starting || (replica?.role === 'standby' && replica.was_running && !isRemoved(replica)))
      );
    })
    .map((instance) => leastMemory(state, instance, node))
    .filter((size_mib) => size_mib <= (ports.live(node)?.total_memory_mib ?? Infinity))
    .reduce((sum, size_mib) => sum + size_mib, 0);
}

const applies = ({ state, job }: RunContext): boolean =>
  state.count('site_replicas') > 0 && state.get('jobs', jobKey(job))?.project !== undefined;

async function takesStandbyMemory(ctx: RunContext, row: WantedInstance, node: string): Promise<boolean> {
  const needed_mib = standbyMemory(ctx, node);
  if (needed_mib === 0) return false;
  const instance = { ...row, memory_mib: row.memory_mib + needed_mib };
  const { refused } = await ctx.ports.placement.choose(
    { type: 'admit', instance, node, admission: 'off' },
    () => null,
  );
  return refused.length > 0;
}

/**
 * @throws OpError if this is a project's job, and its guest would take memory that the standbys on the node
 * need.
 */
export async function keepStandbyMemory(ctx: RunContext, row: WantedInstance, node: string): Promise<void> {
  if (applies(ctx) && (await takesStandbyMemory(ctx, row, node)))
    throw noCapacity(
      `instance ${row.name} would take memory that the standby instances on its node need`,
      'memory',
    );
}

/** The nodes that placement must leave out for a new guest, each with the reason. */
export async function nodesKeptForStandbys(
  ctx: RunContext,
  instance: ChosenInstance,
  row: WantedInstance,
): Promise<readonly (readonly [string, string])[]> {
  const kept: (readonly [string, string])[] = [];
  for (const { uuid } of applies(ctx) ? ctx.state.list('nodes') : [])
    if (await takesStandbyMemory(ctx, { ...row, memory_mib: leastMemory(ctx.state, instance, uuid) }, uuid))
      kept.push([uuid, 'needs its memory for standby instances']);
  return kept;
}
