/**
 * The rule by which devices get their addresses on any bus. A device keeps the address in the record of its
 * machine. Any other gets the one that follows from its ordinal, so that neither depends on which devices
 * have come or gone. This module does no I/O.
 */

import type { Bus } from '../../config/hypervisors/kvm-buses.ts';
import type { Place } from '../../config/instances/machine/schemas.ts';

export interface SlotWish {
  readonly ordinal: number;
  readonly slot: number | undefined;
}

export const recordedSlot = (
  { place }: { readonly place?: Place },
  bus: Bus | undefined,
): number | undefined => (place?.address?.bus === bus ? place?.address?.slot : undefined);

/** Without a record, a device's position takes the place of its ordinal. */
export const wishesOf = (devices: readonly { readonly place?: Place }[], bus: Bus | undefined): SlotWish[] =>
  devices.map((device, at) => ({ ordinal: device.place?.ordinal ?? at, slot: recordedSlot(device, bus) }));

/** Returns the wished slots that can be granted. If two devices want one slot, the first gets it. */
export const keptSlots = (wishes: readonly SlotWish[], usable: readonly number[]): (number | undefined)[] =>
  wishes.map(({ slot = -1 }, at) =>
    usable.includes(slot) && wishes.findIndex((other) => other.slot === slot) === at ? slot : undefined,
  );

/** @param usable The slots in the order in which they are given out. There must be one for each device. */
export function assignSlots(wishes: readonly SlotWish[], usable: readonly number[]): number[] {
  const kept = keptSlots(wishes, usable);
  const free = usable.filter((slot) => !kept.includes(slot));
  const settled = wishes.filter((_wish, at) => kept[at] !== undefined);
  const open = wishes.filter((wish) => !settled.includes(wish)).toSorted((a, b) => a.ordinal - b.ordinal);
  const chosen = open.map(
    ({ ordinal }) => free[ordinal - settled.filter((other) => other.ordinal < ordinal).length],
  );
  // On a small bus, the gaps between the ordinals may not fit. The order stays then.
  const slots = chosen.includes(undefined) || new Set(chosen).size < chosen.length ? free : chosen;
  return wishes.map((wish, at) => kept[at] ?? slots[open.indexOf(wish)]!);
}

/** Returns the slot for a device that is added to a running guest, whose `present` devices stay. */
export function slotForNew(
  present: readonly { readonly place?: Place; readonly slot?: number }[],
  wish: SlotWish | undefined,
  usable: readonly number[],
): number {
  const staying = present.map(({ place, slot }, at) => ({ ordinal: place?.ordinal ?? at, slot }));
  const granted = staying.filter(({ slot = -1 }) => usable.includes(slot));
  return assignSlots([...granted, wish ?? { ordinal: 0, slot: undefined }], usable).at(-1)!;
}

/**
 * Sorts the free slots for CD-ROM drives, which have no record. They follow the disks if they can, so that
 * they do not move into the gap that a removed disk leaves.
 */
export function behindFirst(free: readonly number[], of_disks: readonly number[]): number[] {
  const last = Math.max(-1, ...of_disks);
  return [...free.filter((slot) => slot > last), ...free.filter((slot) => slot < last)];
}
