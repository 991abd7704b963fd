/** Compares the wanted disks and NICs with the present ones, by name. This module does no I/O. */

import type { Values } from '../../model/attributes.ts';
import { changedEntries, isEmpty } from '../../model/compare.ts';
import type { Device, Disk, Instance, Nic, Slot } from './attributes.ts';
import { filterChanges } from './filters.ts';

export type DeviceChange = readonly [verb: 'add' | 'modify' | 'remove', which: string | -1, fields: Values];

interface Pair<T> {
  readonly slot: Slot;
  readonly before: T;
  readonly after: T | undefined;
}

/** Returns the present devices in the cluster's order, each with the block that now describes it. */
function pairsOf<T extends Device>(
  slots: readonly Slot[],
  present: readonly T[],
  wanted: readonly T[],
): Pair<T>[] {
  const presentName = ({ name, previous_name }: T) =>
    slots.some((slot) => slot.name === name) ? name : previous_name;
  return slots.map((slot) => ({
    slot,
    before: present.find(({ name }) => name === slot.name)!,
    after: wanted.find((each) => presentName(each) === slot.name),
  }));
}

function changesOf<T extends Device>(
  pairs: readonly Pair<T>[],
  wanted: readonly T[],
  added: (device: T) => Values,
  changed: (before: T, after: T) => Values,
): DeviceChange[] {
  // A removal shifts the positions, so unnamed devices then get their positional name as a permanent name.
  const shifts = pairs.some(({ slot, after }) => after === undefined || slot.has_shifted);
  const changes = pairs.flatMap(({ slot, before, after }): DeviceChange[] => {
    if (after === undefined) return [['remove', slot.uuid, {}]];
    const needs_name = after.name !== slot.name || (shifts && !slot.is_named);
    const fields = { ...changed(before, after), ...(needs_name && { name: after.name }) };
    return isEmpty(fields) ? [] : [['modify', slot.uuid, fields]];
  });
  const fresh = wanted.filter((each) => !pairs.some(({ after }) => after === each));
  return [...changes, ...fresh.map((each): DeviceChange => ['add', -1, added(each)])];
}

export const newDisk = ({ name, size_mib, pool }: Disk): Values => ({
  name,
  size: size_mib,
  ...(pool && { pool }),
});

/**
 * Returns the parameters of one move for each pool that gets disks. The moves come after the other changes of
 * disks, and use positions, because a conversion or an earlier move may change the UUIDs.
 */
export function diskMoves(present: Instance, wanted: Instance): Values[] {
  const moved = pairsOf(present.slots.disk, present.disk, wanted.disk)
    .filter(({ after }) => after !== undefined)
    .flatMap(({ before, after }, index) =>
      after?.pool && after.pool !== before.pool ? { pool: after.pool, index } : [],
    );
  return [...Map.groupBy(moved, ({ pool }) => pool)].map(([pool, disks]) => ({
    pool,
    disks: disks.map(({ index }) => index),
  }));
}

/** @throws Error if the change would lose data without the user's explicit consent */
export function diskChanges(
  present: Instance,
  wanted: Instance,
): { changes: DeviceChange[]; growth: Values[]; deleted: Disk[] } {
  const pairs = pairsOf(present.slots.disk, present.disk, wanted.disk);
  for (const { before, after } of pairs) {
    const disk = `disk ${before.name} of ${present.name}`;
    if (after === undefined && !wanted.delete_disks.includes(before.name))
      throw new Error(
        `${disk} has no disk block. To keep it, add a block with this name or previous_name. To delete it with its data, list it in delete_disks`,
      );
    if (after === undefined && present.delete_disks.includes(before.name))
      throw new Error(
        `${disk} has no disk block, and its entry in delete_disks is from an earlier apply, which may have meant another disk. Apply a block for it without that entry first`,
      );
    if (after !== undefined && after.size_mib < before.size_mib)
      throw new Error(`${disk} cannot shrink from ${before.size_mib} MiB to ${after.size_mib} MiB`);
  }
  const growth = pairs.flatMap(({ before, after = before }, disk) =>
    after.size_mib > before.size_mib ? [{ disk, amount: after.size_mib, absolute: true }] : [],
  );
  const deleted = pairs.flatMap(({ before, after }) => (after ? [] : before));
  return { changes: changesOf(pairs, wanted.disk, newDisk, () => ({})), growth, deleted };
}

const linkOf = ({ mode, link, vlan }: Nic): Values => ({ mode, link, vlan });
const addressOf = ({ network, ip }: Nic): string | null => ip ?? (network ? 'pool' : null);

export function newNic(nic: Nic): Values {
  const { name, network, mac } = nic;
  return changedEntries(
    {},
    { name, network, mac, ip: addressOf(nic), ...linkOf(nic), ...filterChanges({}, nic) },
    null,
  );
}

function changedNic(before: Nic, after: Nic): Values {
  const identity = changedEntries(
    { ip: before.ip, mac: before.mac },
    { ip: after.ip, mac: after.mac },
    'none',
  );
  if (before.network === after.network)
    return { ...identity, ...changedEntries(linkOf(before), linkOf(after), 'default') };
  // In another network, a NIC keeps neither its address nor its link.
  const link = changedEntries({}, linkOf(after), null);
  return { ...identity, ...link, network: after.network ?? 'none', ip: addressOf(after) ?? 'none' };
}

/**
 * Gives a block the NIC that somebody has renamed by hand, which would otherwise be exchanged for one with
 * another MAC address. A renamed disk needs no such rule, because a disk without a block is an error.
 */
function withRenamedNics({ slots }: Instance, { nic: blocks }: Instance): readonly Nic[] {
  const claimed = blocks.flatMap(({ name, previous_name }) => [name, previous_name]);
  return blocks.map((block) => {
    const renamed = slots.nic.find(
      ({ name, former_names }) => !claimed.includes(name) && former_names.includes(block.name),
    );
    const has_previous = slots.nic.some(({ name }) => name === block.previous_name);
    return renamed && !has_previous ? { ...block, previous_name: renamed.name } : block;
  });
}

export function nicChanges(present: Instance, wanted: Instance): DeviceChange[] {
  const blocks = withRenamedNics(present, wanted);
  const pairs = pairsOf(present.slots.nic, present.nic, blocks);
  return changesOf(pairs, blocks, newNic, (before, after) => ({
    ...changedNic(before, after),
    ...filterChanges(before, after),
  }));
}
