/**
 * Keeps new instances off nodes that cannot reach the shared pool of their disks, or that report it as too
 * full.
 */

import type { StateView } from '../../config/api.ts';
import { poolOf } from '../../config/disk-templates.ts';
import type { Disk } from '../../config/model.ts';
import type { PlacementAsk } from '../../placement/placement-ask.ts';
import type { LiveNode } from '../types.ts';
import { noCapacity } from './no-capacity.ts';

/**
 * A node that has not measured the pool yet is not excluded. It checks the space when it creates the disks.
 */
export function withoutFullPools(
  state: Pick<StateView, 'list'>,
  live: (node_uuid: string) => Pick<LiveNode, 'shared_pools'> | undefined,
  ask: PlacementAsk,
): PlacementAsk {
  if (ask.type !== 'allocate') return ask;
  const { template, disk_mib } = ask.instance;
  const pool = poolOf(template);
  if (pool?.parameter === undefined) return ask;
  const excluded = state.list('nodes').flatMap(({ uuid }): (readonly [string, string])[] => {
    const space = live(uuid)?.shared_pools?.[template];
    if (space === undefined || space.free_mib >= disk_mib) return [];
    const what = `${pool.label} ${space.location}`;
    if (space.problem !== undefined) return [[uuid, `cannot use ${what}: ${space.problem}`]];
    return [[uuid, `needs ${disk_mib} MiB in ${what}, has ${space.free_mib} MiB free`]];
  });
  return { ...ask, exclude: [...ask.exclude, ...excluded] };
}

/**
 * Refuses to grow a disk by more than its pool has free. The check is skipped for a disk in another pool than
 * the one that the node reports.
 */
export function checkSharedPool(
  report: Pick<LiveNode, 'shared_pools'> | undefined,
  template: string,
  { params }: Pick<Disk, 'params'>,
  more_mib: number,
): void {
  const pool = poolOf(template);
  const space = report?.shared_pools?.[template];
  if (pool?.parameter === undefined || space === undefined || space.problem !== undefined) return;
  if ((params?.[pool.parameter] ?? space.location) !== space.location || space.free_mib >= more_mib) return;
  const text = `${pool.label} ${space.location} has ${space.free_mib} MiB free, but ${more_mib} MiB are needed`;
  throw noCapacity(text, 'disk');
}
