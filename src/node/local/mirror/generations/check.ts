/**
 * Compares this host's replicas with their recorded generations before they are used, and records in the Raft
 * log whether they are outdated (docs/internals/replica-generations.md).
 */

import { faultOn, faultText, recordedGeneration } from '../../../../config/disks/generations.ts';
import { outdatedPrimary } from '../../../../config/ha/good-replica.ts';
import type { Instance, ReplicaFault } from '../../../../config/model.ts';
import type { Generation, Generations } from '../../../../drivers/storage/types.ts';
import { storageOf } from '../../../base/host/drivers.ts';
import { type MirroredDisk, mirroredDisks } from '../disks.ts';
import { hasGuest } from '../guest-here.ts';
import type { MirrorLoopDeps } from '../loop-deps.ts';

export type CheckDeps = Pick<MirrorLoopDeps, 'env' | 'state' | 'drivers' | 'node_uuid' | 'propose'>;

export function generationsOf({ drivers }: CheckDeps, { disk }: MirroredDisk): Generations {
  const { generations } = storageOf(drivers, disk.dev_type);
  if (generations === undefined) throw new Error(`disk template ${disk.dev_type} stores no generations`);
  return generations;
}

/**
 * A higher number is good: the host may have died before it recorded that one, or the entry was lost in a
 * recovery.
 */
export function faultOf(found: Generation | 'missing' | null, recorded: Generation): ReplicaFault | null {
  if (found === 'missing') return 'missing';
  if (found === null) return 'unmarked';
  if (found.id !== recorded.id) return 'foreign';
  return found.number < recorded.number ? 'old' : null;
}

async function observe(
  deps: CheckDeps,
  one: MirroredDisk,
  recorded: Generation,
): Promise<ReplicaFault | null> {
  try {
    return faultOf(await generationsOf(deps, one).read(one.spec), recorded);
  } catch (error) {
    // The errors of a disk that is in use are judged by what happens to the guest's requests.
    const { owner, uuid } = one.instance;
    if (owner.node !== deps.node_uuid || (await hasGuest(deps, uuid))) throw error;
    if (!faultOn(one.mirror, deps.node_uuid))
      deps.env.log('warn', 'cannot read a replica', { disk: one.disk.uuid, error: (error as Error).message });
    return 'unreadable';
  }
}

async function isOpen(deps: CheckDeps, { instance, disk, mirror }: MirroredDisk): Promise<boolean> {
  if (instance.owner.node === deps.node_uuid) return hasGuest(deps, instance.uuid);
  const statuses = mirror.even ? [] : await deps.drivers.mirror.status();
  return statuses.some((one) => one.role === 'replica' && one.disk === disk.uuid && one.connected);
}

/**
 * Resolves to what is wrong with this host's replica, or to null if it is current or has no generation yet.
 * @param told the recorded generation according to another node
 */
export async function checkReplica(
  deps: CheckDeps,
  one: MirroredDisk,
  told?: Generation,
): Promise<string | null> {
  const { env, state, node_uuid: node } = deps;
  const disk = one.disk.uuid;
  // The record is read first, because a concurrent update reaches the storage before it reaches the record.
  const own = recordedGeneration(state, disk, node);
  const recorded = told && told.number > (own?.number ?? 0) ? told : own;
  if (recorded === undefined) return null;
  const { id, number } = recorded;
  // A read that overlaps an update may see half of it, so a fault has to show twice.
  const fault = (await observe(deps, one, recorded)) && (await observe(deps, one, recorded));
  const mirror = state.get('disks', disk)?.mirror ?? one.mirror;
  const problem = fault && faultText(state, one.disk, node, fault);
  if (fault === (faultOn(mirror, node) ?? null)) return problem;
  const time = env.wall_s();
  if (fault === null) {
    const replicas = [{ disk, since: mirror.since, id, number }];
    await deps.propose({ type: 'mirror-generations', time, node, replicas });
    return null;
  }
  env.log('error', 'a replica is outdated', { instance: one.instance.name, disk, fault });
  const is_open = !faultOn(mirror, node) && (await isOpen(deps, one));
  // The export may still write the file that was replaced. A guest with a failed primary replica may depend
  // on that.
  if (one.instance.owner.node !== node && !mirror.own_failed)
    await deps.drivers.mirror.close(disk, mirror.epoch - 1);
  await deps.propose({ type: 'mirror-outdated', time, disk, node, if_number: number, fault, is_open });
  return problem;
}

/**
 * Checks all of the instance's replicas on this host, or only that of one disk, and resolves to the first
 * problem.
 */
export async function replicaProblem(
  deps: CheckDeps,
  instance: Instance,
  only?: string,
): Promise<string | null> {
  const disks = mirroredDisks(deps.state, instance).filter(({ disk }) => disk.uuid === (only ?? disk.uuid));
  const problem = (await Promise.all(disks.map((one) => checkReplica(deps, one)))).find(
    (text) => text !== null,
  );
  if (problem === undefined) return null;
  const advice = instance.owner.node === deps.node_uuid ? outdatedPrimary(deps.state, instance) : null;
  return advice ?? `${problem}; see skein instance why ${instance.name}`;
}

/** @throws the {@link replicaProblem} */
export async function needCurrentReplicas(deps: CheckDeps, instance: Instance): Promise<void> {
  const problem = await replicaProblem(deps, instance);
  if (problem !== null) throw new Error(problem);
}
