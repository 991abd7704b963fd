/** Mirrored disks whose owner's copy has failed: where the better one is (docs/internals/mirror.md, "Disk errors"). Pure. */

import { halfWritten } from '../disks/overwrite.ts';
import type { Disk, Instance, Node } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

/**
 * The node that has all of a disk whose owner's copy may not; null: there is none, or it was marked offline, which gives up
 * what it has.
 */
export function soundNode(
  { disks, owner }: Pick<Instance, 'disks' | 'owner'>,
  diskOf: (uuid: string) => Pick<Disk, 'mirror'> | undefined,
  nodeOf: (uuid: string) => Node | undefined,
): Node | null {
  for (const uuid of disks) {
    const mirror = diskOf(uuid)?.mirror;
    if (mirror?.own_failed !== true) continue;
    const node = nodeOf(mirror.in_sync.find((one) => one !== owner.node) ?? '');
    if (node?.offline === false) return node;
  }
  return null;
}

/** {@link soundNode}, by a state or a draft of one. */
export function soundNodeIn(state: Pick<TableReader, 'get'>, instance: Instance): Node | null {
  return soundNode(
    instance,
    (uuid) => state.get('disks', uuid),
    (uuid) => state.get('nodes', uuid),
  );
}

/**
 * uuid of the node whose copies were the sound ones until the cluster was recovered; null: there is none. Either side may lack
 * writes now: a person chooses, and until then these are not written over.
 */
export function contestedCopy(
  { disks, owner }: Pick<Instance, 'disks' | 'owner'>,
  diskOf: (uuid: string) => Pick<Disk, 'mirror'> | undefined,
): string | null {
  const mirrors = disks.map((uuid) => diskOf(uuid)?.mirror);
  if (!mirrors.every((mirror) => mirror?.doubted)) return null;
  return mirrors.find((mirror) => mirror?.own_failed)?.nodes.find((one) => one !== owner.node) ?? null;
}

/** The choice that a person has to make of a {@link contestedCopy}; null: none, or its node is marked offline. */
export function openChoice(state: Pick<TableReader, 'get'>, instance: Instance): string | null {
  const node = state.get('nodes', contestedCopy(instance, (uuid) => state.get('disks', uuid)) ?? '');
  if (node?.offline !== false) return null;
  const { name } = instance;
  return `a disk of instance ${name} has failed on its primary node, and the replica on node ${node.name} was in sync until the cluster was recovered; either use that replica with skein instance failover --ignore-consistency ${name}, or discard it with skein instance replace-disks -s ${name} (if that node is gone for good, mark it offline instead)`;
}

/** Why the owner's copies are not to be read for a backup or the like; null if they can be. */
export function unfitSource(state: Pick<TableReader, 'get'>, instance: Instance): string | null {
  const sound = soundNodeIn(state, instance);
  if (sound === null) return openChoice(state, instance) ?? halfWritten(instance);
  return `a disk of instance ${instance.name} has failed on its primary node, and the only good replica is on node ${sound.name}; run skein instance failover ${instance.name} first`;
}
