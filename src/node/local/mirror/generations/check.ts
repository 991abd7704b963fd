/**
 * Detects outdated replicas on this host, such as a restored earlier copy. Each replica stores a generation,
 * which is a number that is incremented while the replica is in use. Before a replica is used, its generation
 * is compared with the one in the Raft log, and any fault is recorded there
 * (docs/internals/mirror.md, "Replica generations").
 */

import { faultOn, faultText, isAbsent, recordedGeneration } from '../../../../config/disks/generations.ts';
import { outdatedPrimary } from '../../../../config/ha/good-replica.ts';
import type { Instance, ReplicaFault } from '../../../../config/model.ts';
import type { Generation, Generations, OpenFate } from '../../../../drivers/storage/types.ts';
import { because, withInfo } from '../../../../errors/error-info.ts';
import { storageOf } from '../../../base/host/drivers.ts';
import { type MirroredDisk, mirroredDisks } from '../disks.ts';
import { recallSwitch, recoveriesOf } from '../failed-primary/lost-switch.ts';
import { guestsOf, hasGuest } from '../guest-here.ts';
import type { MirrorLoopDeps } from '../loop-deps.ts';

export type CheckDeps = Pick<MirrorLoopDeps, 'env' | 'state' | 'drivers' | 'node_uuid' | 'propose'>;

export function generationsOf({ drivers }: CheckDeps, { disk }: MirroredDisk): Generations {
  const { generations } = storageOf(drivers, disk.dev_type);
  if (generations === undefined) throw new Error(`disk template ${disk.dev_type} stores no generations`);
  return generations;
}

/**
 * Returns what is wrong with the stored generation, or null. A number higher than the recorded one is fine:
 * the host may have crashed before it recorded that number, or the entry was lost in a cluster recovery.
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
    // Report `unreadable` only for an unused primary replica. If the disk is in use, its failure is detected
    // from the guest's own requests.
    const { owner, uuid } = one.instance;
    if (owner.node !== deps.node_uuid || (await hasGuest(deps, uuid))) throw error;
    if (!faultOn(one.mirror, deps.node_uuid))
      deps.env.log('warn', 'cannot read a replica', { disk: one.disk.uuid, error: (error as Error).message });
    return 'unreadable';
  }
}

/** Resolves to null if no process may be writing the replica. */
async function fateIfOpen(deps: CheckDeps, one: MirroredDisk): Promise<OpenFate | null> {
  const { drivers } = deps;
  const { instance, disk, mirror, spec } = one;
  let pid: number | undefined;
  if (instance.owner.node === deps.node_uuid) {
    const guests = await guestsOf(deps, instance.uuid);
    if (guests === null) return null;
    pid = guests[0]?.pid;
  } else {
    const statuses = mirror.even ? [] : await drivers.mirror.status();
    if (!statuses.some((each) => each.role === 'replica' && each.disk === disk.uuid && each.connected))
      return null;
    pid = await drivers.mirror.exportPid?.(disk.uuid);
  }
  return generationsOf(deps, one)
    .fateOf(spec, pid)
    .catch((): OpenFate => 'unknown');
}

/**
 * Whether a process writes to a file that will not return, so that no copy of it can be current. An unmounted
 * file returns with those writes, and may have returned already.
 */
function isLostUnderWriter(fate: OpenFate | null, fault: ReplicaFault): boolean {
  return fate !== null && fate !== 'unmounted' && !(fate === 'in-place' && isAbsent(fault));
}

/**
 * Resolves to what is wrong with this host's replica, or to null if the replica is current or has no
 * generation yet.
 * @param reported The recorded generation according to another node.
 */
export async function checkReplica(
  deps: CheckDeps,
  one: MirroredDisk,
  reported?: Generation,
): Promise<string | null> {
  const { env, state, node_uuid: node } = deps;
  const disk = one.disk.uuid;
  const has_failed = recoveriesOf(deps) > 0 ? await recallSwitch(deps, one.instance.uuid) : null;
  if (has_failed !== null) return has_failed;
  // Read the recorded generation before the stored one, because a concurrent update reaches the storage
  // before it reaches the Raft log.
  const own = recordedGeneration(state, disk, node);
  const recorded = reported && reported.number > (own?.number ?? 0) ? reported : own;
  if (recorded === undefined) return null;
  const { id, number } = recorded;
  // A read that overlaps an update may see only half of the update, so a fault counts only if two reads show
  // it.
  const fault = (await observe(deps, one, recorded)) && (await observe(deps, one, recorded));
  const mirror = state.get('disks', disk)?.mirror ?? one.mirror;
  const problem = fault && faultText(state, one.disk, node, fault);
  if (fault === (faultOn(mirror, node) ?? null)) return problem;
  const time = env.wall_s();
  if (fault === null) {
    const fate = await fateIfOpen(deps, one);
    if (fate === 'displaced' || fate === 'unmounted') {
      // What has returned is a copy, because the guest still writes to another file.
      const mark = { time, disk, node, if_number: number, fault: 'old', is_open: true } as const;
      await deps.propose({ type: 'mirror-outdated', ...mark });
      return faultText(state, one.disk, node, 'old');
    }
    const replicas = [{ disk, since: mirror.since, id, number }];
    await deps.propose({ type: 'mirror-generations', time, node, replicas });
    return null;
  }
  env.log('error', 'a replica is outdated', { instance: one.instance.name, disk, fault });
  const is_open = !faultOn(mirror, node) && isLostUnderWriter(await fateIfOpen(deps, one), fault);
  // Close the NBD export through which the primary node writes to this replica, because it may still be
  // writing to the file that was replaced. Keep it open if the primary replica has failed, because the guest
  // may then depend on it.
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

/** @throws Error with the text from {@link replicaProblem} if a replica on this host has a problem. */
export async function needCurrentReplicas(deps: CheckDeps, instance: Instance): Promise<void> {
  const problem = await replicaProblem(deps, instance);
  if (problem !== null) throw withInfo(new Error(problem), because('replica-outdated'));
}
