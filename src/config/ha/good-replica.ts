/**
 * Finds the node with the good replicas when a primary replica of a mirrored disk has failed or is outdated
 * (docs/internals/mirror.md, "Disk errors"). The owner is the instance's primary node. The functions have no
 * side effects.
 */

import {
  choosableNodes,
  currentNodes,
  faultOn,
  lacksCurrentPrimary,
  outdatedReplicas,
} from '../disks/generations.ts';
import { halfWritten } from '../disks/overwrite.ts';
import { isSwitched } from '../disks/switched.ts';
import type { Disk, Instance, Node } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

/**
 * Returns the secondary node if it has all writes of a disk while the owner's replica may lack some. Returns
 * null if there is no such node, or if it is marked offline, which gives up its replicas.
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
    // The instance has switched to its secondary, so the primary replica lacks acknowledged writes. Marking
    // the secondary offline is then not enough to give it up; that takes an explicit failover to the primary
    // replica.
    if (node !== undefined && isSwitched(mirror, owner.node)) return node;
  }
  const mirrors = disks.flatMap((uuid) => diskOf(uuid)?.mirror ?? []);
  const other = mirrors
    .find((mirror) => faultOn(mirror, owner.node))
    ?.nodes.find((one) => one !== owner.node);
  if (other === undefined || !mirrors.every((mirror) => currentNodes(mirror).includes(other))) return null;
  const node = nodeOf(other);
  return node?.offline === false ? node : null;
}

/**
 * Says what is wrong and what to do if a primary replica of the instance is outdated, and is null otherwise.
 */
export function outdatedPrimary(state: Pick<TableReader, 'get'>, instance: Instance): string | null {
  const { name, owner } = instance;
  if (!instance.disks.some((uuid) => lacksCurrentPrimary(state.get('disks', uuid)?.mirror, owner.node)))
    return null;
  const found = outdatedReplicas(state, instance).join(', and ');
  const sound = soundNodeIn(state, instance);
  if (sound !== null && outdatedReplicas(state, instance, sound.uuid).length === 0)
    return `${found}; node ${sound.name} has the current data of ${name}: skein instance failover ${name}`;
  const choices = choosableNodes(state, instance).map(
    (node) => `skein instance failover --from-kept-replica -n ${state.get('nodes', node)?.name} ${name}`,
  );
  const choice = choices.length === 0 ? '' : `, or choose a replica: ${choices.join(' or ')}`;
  return `${found}; no replica of ${name} is known to be current, so none is used or overwritten; bring the current data back${choice}`;
}

/** Calls {@link soundNode} with the disks and nodes of a state or a draft. */
export function soundNodeIn(state: Pick<TableReader, 'get'>, instance: Instance): Node | null {
  return soundNode(
    instance,
    (uuid) => state.get('disks', uuid),
    (uuid) => state.get('nodes', uuid),
  );
}

/**
 * Returns the UUID of the secondary node if a primary replica has failed and the secondary replicas were in
 * sync until the cluster was recovered from a lost quorum. Otherwise returns null. Either side may now lack
 * writes, so an administrator must choose one. Until then the secondary replicas are not overwritten.
 */
export function contestedCopy(
  { disks, owner }: Pick<Instance, 'disks' | 'owner'>,
  diskOf: (uuid: string) => Pick<Disk, 'mirror'> | undefined,
): string | null {
  const mirrors = disks.map((uuid) => diskOf(uuid)?.mirror);
  if (!mirrors.every((mirror) => mirror?.doubted)) return null;
  return mirrors.find((mirror) => mirror?.own_failed)?.nodes.find((one) => one !== owner.node) ?? null;
}

/**
 * Returns a message that asks the administrator to use or discard a {@link contestedCopy}. Returns null if
 * there is no such replica, or if its node is marked offline.
 */
export function openChoice(state: Pick<TableReader, 'get'>, instance: Instance): string | null {
  const node = state.get('nodes', contestedCopy(instance, (uuid) => state.get('disks', uuid)) ?? '');
  if (node?.offline !== false) return null;
  const { name } = instance;
  return `a disk of instance ${name} has failed on its primary node, and the replica on node ${node.name} was in sync until the cluster was recovered; either use that replica with skein instance failover --ignore-consistency ${name}, or discard it with skein instance replace-disks -s ${name} (if that node is gone for good, mark it offline instead)`;
}

/**
 * Returns the reason why the owner's replicas must not be read, for example for a backup. Returns null if
 * they may be read.
 */
export function unfitSource(state: Pick<TableReader, 'get'>, instance: Instance): string | null {
  const outdated = outdatedPrimary(state, instance);
  if (outdated !== null) return outdated;
  const sound = soundNodeIn(state, instance);
  if (sound === null) return openChoice(state, instance) ?? halfWritten(instance);
  return `a disk of instance ${instance.name} has failed on its primary node, and the only good replica is on node ${sound.name}; run skein instance failover ${instance.name} first`;
}
