/** Tells whether a guest on this host may have an instance's replicas open. */

import type { MirrorLoopDeps } from './loop-deps.ts';

export async function hasGuest(
  { state, drivers }: Pick<MirrorLoopDeps, 'state' | 'drivers'>,
  uuid: string,
): Promise<boolean> {
  const lists = await Promise.all([...drivers.hypervisors.values()].map((driver) => driver.list()));
  // The target process of an incoming migration is ignored, because it writes nothing until this node owns the
  // instance.
  const awaited = state.get('instances', uuid)?.migration?.epoch;
  return lists.flat().some((guest) => guest.uuid === uuid && guest.epoch !== awaited);
}
