/**
 * Decides how to repair a "switched" instance, whose guest uses only its secondary replicas because the
 * primary replicas have failed (docs/internals/failed-primary.md). Attempts alternate between a migration and
 * a failover. A failover checks its target before it stops the guest, so the guest keeps running while its
 * secondary node lacks capacity, and migrates once there is enough.
 */
import { byUuid } from '../../../../config/by-uuid.ts';
import { faultOn } from '../../../../config/disks/generations.ts';
import { isSwitched } from '../../../../config/disks/switched.ts';
import type { Instance } from '../../../../config/model.ts';
import type { HaWorld } from '../world.ts';
import { isReportedDown } from './attempts.ts';

/**
 * Returns the kind of the next attempt, or null if the instance is not switched to its secondary replicas or
 * its guest has stopped.
 */
export function switchedRepair(world: HaWorld, instance: Instance): 'migrate' | 'restart' | null {
  const { uuid, owner, disks } = instance;
  const mirrors = disks.map((disk) => byUuid(world.disks, disk)?.mirror);
  // A guest whose primary disk image was deleted still has that file open and intact, so it can be moved in
  // the same way.
  const faults = mirrors.flatMap((mirror) =>
    mirror?.own_failed ? 'failed' : (faultOn(mirror, owner.node) ?? []),
  );
  const is_deleted = faults.length > 0 && faults.every((fault) => fault === 'missing');
  if (!is_deleted && !isSwitched(mirrors[0], owner.node)) return null;
  if (byUuid(world.nodes, owner.node)?.boot !== owner.boot) return null;
  const live = world.live.get(owner.node);
  if (live !== undefined && isReportedDown(instance, live, world.now_ms, world.job_ended_at_ms)) return null;
  return (world.failures.get(uuid)?.count ?? 0) % 2 === 0 ? 'migrate' : 'restart';
}
