/**
 * Marks the secondary replicas as in sync again after a start that failed before the guest could write
 * (docs/internals/mirror.md, "Failed starts"). Every start first marks them as out of sync. Without this
 * step, a guest that fails to start on its host could not be started on the other host either.
 */
import { isUnwritten } from '../../../config/disks/generations.ts';
import { stoppedRecordObstacle } from '../../../config/disks/stopped-sync.ts';
import { cluster_key } from '../../../config/keys.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance } from '../../../config/model.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { type MirroredDisk, mirroredDisks } from './disks.ts';
import { hasGuest } from './guest-here.ts';

/**
 * Maps a disk's UUID to the epoch that the current start has created while the secondary replica still had
 * every write. A disk's epoch is a counter that rises whenever its secondary is marked as out of sync.
 */
export type FreshEpochs = Map<string, number>;

/**
 * Whether the secondary replica has every flushed write, although a change of owner may have marked it out of
 * sync.
 */
export function isSecondaryComplete(
  { state }: Pick<ActionWorld, 'state'>,
  { instance, disk, mirror }: MirroredDisk,
): boolean {
  // After a migration, the source's replica is marked out of sync only if it had a disk error, so it is not
  // complete.
  const is_migrated = instance.owner_log.at(-1)?.evidence.kind === 'migrated';
  return mirror.in_sync.length > 1 || (isUnwritten(state, disk) && !is_migrated);
}

/**
 * Marks the secondary replicas as in sync again. It never rejects.
 * @param isUntouched Whether the hypervisor, which has ended by then, has not written to the disk.
 * @param check Throws if the job step that starts the guest is over, because another start may then have
 * written in the same epoch.
 */
export async function restoreSecondaries(
  world: ActionWorld,
  uuid: string,
  fresh: FreshEpochs,
  check: () => void,
  isUntouched: (disk: MirroredDisk) => Promise<boolean>,
): Promise<void> {
  const { state, drivers, env } = world;
  const instance = state.get('instances', uuid);
  if (instance === undefined || !mayRestore(world) || stoppedRecordObstacle(state, instance) !== null) return;
  const unwritten = mirroredDisks(state, instance).filter(
    (one) =>
      one.mirror.in_sync.length === 1 &&
      (fresh.get(one.disk.uuid) === one.mirror.epoch || isSecondaryComplete(world, one)),
  );
  try {
    for (const one of unwritten) {
      const { disk, mirror } = one;
      // Withdraw the permission to write without the secondary in this epoch. After that, any writer must
      // raise the disk's epoch first, and the `mirror-in-sync` entry below would then be refused.
      await drivers.mirror.withdraw(disk.uuid, mirror.epoch);
      if (await hasGuest(world, uuid)) return;
      if (!(await isUntouched(one))) continue;
      await drivers.mirror.close(disk.uuid, mirror.epoch);
      check();
      await proposeInSync(world, one);
    }
  } catch (error) {
    const fields = { instance: instance.name, error: (error as Error).message };
    env.log('warn', 'the secondary replica stays out of sync after a failed start', fields);
  }
}

/**
 * Lets the replicas be synchronized as those of a stopped instance are, because a guest that cannot start
 * here can go to its secondary node only after that. It never rejects.
 */
export async function noteFailedStart(
  world: ActionWorld,
  { uuid, owner }: Instance,
  signal: AbortSignal | undefined,
): Promise<void> {
  const may_have_guest = await hasGuest(world, uuid).catch(() => true);
  // Once the step is over, a later start may have succeeded.
  if (may_have_guest || signal?.aborted) return;
  for (const [other, epoch] of world.failed_starts ?? [])
    if (world.state.get('instances', other)?.owner.epoch !== epoch) world.failed_starts?.delete(other);
  world.failed_starts?.set(uuid, owner.epoch);
}

export function proposeInSync(world: ActionWorld, { instance, disk, mirror }: MirroredDisk): Promise<void> {
  return world.propose({
    type: 'mirror-in-sync',
    time: world.env.wall_s(),
    uuid: instance.uuid,
    if_epoch: instance.owner.epoch,
    disk: disk.uuid,
    if_disk_epoch: mirror.epoch,
  });
}

export const mayRestore = ({ state }: ActionWorld): boolean =>
  levelHas(state.get('cluster', cluster_key)?.feature_level ?? 1, 'the repair of partial failures');
