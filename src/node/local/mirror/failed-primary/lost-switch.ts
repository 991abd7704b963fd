/**
 * Remembers a switch to the secondary replicas on this host's own disk. A cluster that is recovered from an
 * earlier Raft log would otherwise take the failed primary replicas for current once the guest has ended.
 */

import { switch_level, switchedTo } from '../../../../config/disks/switched.ts';
import { cluster_key } from '../../../../config/keys.ts';
import type { Instance } from '../../../../config/model.ts';
import { mirroredDisks } from '../disks.ts';
import type { MirrorLoopDeps } from '../loop-deps.ts';

type Deps = Pick<MirrorLoopDeps, 'env' | 'state' | 'drivers' | 'node_uuid' | 'propose'>;

export const recoveriesOf = ({ state }: Deps): number => state.get('cluster', cluster_key)?.generation ?? 0;

/** Call it before the guest writes to its replicas on `node` alone. */
export async function noteSwitch(deps: Deps, { uuid, owner }: Instance, node: string): Promise<void> {
  const { switches } = deps.drivers.mirror;
  const note = { node, owner_epoch: owner.epoch, generation: recoveriesOf(deps) };
  const before = await switches.get(uuid);
  if (before?.generation !== note.generation || before.owner_epoch !== owner.epoch)
    await switches.set(uuid, note);
}

/**
 * Records the switch again if a recovery has lost it, and forgets one that has ended.
 * @returns Why this host's replicas must not be used, or null.
 */
export async function recallSwitch(deps: Deps, uuid: string): Promise<string | null> {
  const { env, state, drivers, node_uuid } = deps;
  if ((state.get('cluster', cluster_key)?.feature_level ?? 1) < switch_level) return null;
  const note = await drivers.mirror.switches.get(uuid);
  const instance = state.get('instances', uuid);
  // After a restart, the state may be older than the note.
  if (note === null || instance === undefined || recoveriesOf(deps) < note.generation) return null;
  const { name, owner } = instance;
  const disks = mirroredDisks(state, instance);
  if (owner.node === node_uuid && switchedTo(state, instance) === note.node) {
    await noteSwitch(deps, instance, note.node);
    return null;
  }
  const is_recovered = recoveriesOf(deps) > note.generation;
  const is_pair = owner.node === node_uuid && disks.every(({ mirror }) => mirror.nodes.includes(note.node));
  if (!is_recovered || !is_pair) {
    if (is_recovered || owner.epoch > note.owner_epoch) await drivers.mirror.switches.set(uuid, null);
    return null;
  }
  await deps.propose({
    type: 'mirror-switched',
    time: env.wall_s(),
    uuid,
    if_epoch: owner.epoch,
    node: note.node,
    if_disks: instance.disks,
    if_disk_epochs: disks.map(({ mirror }) => mirror.epoch),
    observed: true,
  });
  await noteSwitch(deps, instance, note.node);
  return `the primary replica of ${name} failed before the cluster was recovered, and lacks the later writes`;
}
