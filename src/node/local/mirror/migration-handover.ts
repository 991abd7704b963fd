/**
 * Sets up the mirrored disks of a guest that has migrated here. Both replicas are identical and in sync, and
 * the source node becomes the secondary before the guest resumes, so no write is acknowledged by only one
 * replica. If that takes too long, the guest continues like a newly started one, with only this host's
 * replicas (prepare.ts).
 */
import type { GuestMirror } from '../../../drivers/hypervisor/types.ts';
import { within } from '../../../runtime/within.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { FollowAsk } from '../../base/peer-calls.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { mirror_patience_ms } from './decide.ts';
import { type MirroredDisk, mirroredDisks, mirrorSpec, otherNode } from './disks.ts';
import { follow_method } from './follow.ts';
import { guestOptions } from './guest-options.ts';
import type { MirrorSockets } from './prepare.ts';

/**
 * Returns the mirror sockets, or null if the other node's replicas are out of sync or cannot be connected in
 * time.
 */
export async function mirrorAfterMigration(world: ActionWorld, uuid: string): Promise<MirrorSockets | null> {
  const instance = world.state.get('instances', uuid);
  const disks = instance ? mirroredDisks(world.state, instance) : [];
  if (!instance || disks.some(({ mirror }) => mirror.in_sync.length < 2)) return null;
  const sockets = new Map<string, GuestMirror>();
  if (disks.length === 0) return sockets;
  const { mirror } = world.drivers;

  const begin = async (one: MirroredDisk, fingerprint: string): Promise<void> => {
    const { disk } = one;
    const { epoch } = one.mirror;
    const ask: FollowAsk = { disk: disk.uuid, epoch, fingerprint };
    const [at, { path }] = await Promise.all([
      world.ask(otherNode(one, world.node_uuid), follow_method, ask),
      storageOf(world.drivers, disk.dev_type).info(one.spec),
      // This blocks writes from the previous primary to the local replica, even if its process is still
      // running.
      mirror.close(disk.uuid, epoch),
    ]);
    const spec = mirrorSpec(world.state, one, path);
    const options = await guestOptions(world, one, await mirror.lead(spec, at));
    await mirror.relay(disk.uuid, epoch);
    const socket = mirror.socketOf(disk.uuid);
    sockets.set(disk.uuid, {
      socket,
      size_bytes: spec.size_bytes,
      epoch,
      even: true,
      ...options,
    });
  };
  const all = async (): Promise<void> => {
    const { fingerprint } = await mirror.identity();
    await Promise.all(disks.map((disk) => begin(disk, fingerprint)));
  };
  try {
    await within(world.env.after, all(), mirror_patience_ms, 'connecting the secondary replicas');
    return sockets;
  } catch (error) {
    // Calls that are still running after the timeout are harmless. They name the disk's current epoch, a
    // counter that rises when the Raft log lets this host continue alone, and have no effect on later epochs.
    world.env.log('warn', 'a guest continues without its secondary replicas', {
      instance: instance.name,
      error: (error as Error).message,
    });
    return null;
  }
}
