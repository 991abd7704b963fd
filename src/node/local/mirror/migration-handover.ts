/**
 * A guest that was sent here goes on with both copies where it can: they are the same, and both count. Its former host
 * follows at once, and not a moment passes in which a write is on one copy only. Where that takes too long it goes on as any
 * guest that is started, with this host's copies alone (prepare.ts).
 */
import type { GuestMirror } from '../../../drivers/hypervisor/types.ts';
import { within } from '../../../runtime/within.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { FollowAsk } from '../../base/peer-calls.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { mirror_patience_ms } from './decide.ts';
import { type MirroredDisk, mirroredDisks, mirrorSpec, otherNode } from './disks.ts';
import { follow_method } from './follow.ts';
import type { MirrorSockets } from './prepare.ts';

/** null: the other host does not follow in time, or its copies do not count. */
export async function leadTogether(world: ActionWorld, uuid: string): Promise<MirrorSockets | null> {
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
      // Whoever led it before, wherever it lives on, writes here no more.
      mirror.close(disk.uuid, epoch),
    ]);
    const spec = mirrorSpec(world.state, one, path);
    await mirror.lead(spec, at);
    await mirror.relay(disk.uuid, epoch);
    const socket = mirror.socketOf(disk.uuid);
    sockets.set(disk.uuid, { socket, size_bytes: spec.size_bytes, epoch, even: true });
  };
  const all = async (): Promise<void> => {
    const { fingerprint } = await mirror.identity();
    await Promise.all(disks.map((disk) => begin(disk, fingerprint)));
  };
  try {
    await within(world.env.after, all(), mirror_patience_ms, 'connecting the secondary replicas');
    return sockets;
  } catch (error) {
    // What is left of it acts under an epoch that is over as soon as the log lets this host go on alone.
    world.env.log('warn', 'a guest continues without its secondary replicas', {
      instance: instance.name,
      error: (error as Error).message,
    });
    return null;
  }
}
