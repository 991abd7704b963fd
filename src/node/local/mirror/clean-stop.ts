/**
 * Records the state of the replicas in the Raft log after a guest with mirrored disks has ended. If the
 * replicas were in sync and the guest was paused first, with no write in flight, they are identical ("even").
 * The next start, on either host, then copies nothing, and prepare.ts revokes the record before the guest can
 * write. If the local replica has failed, that failure is recorded instead.
 */
import type { GuestInfo } from '../../../drivers/hypervisor/types.ts';
import type { MirrorJob } from '../../../drivers/mirror/types.ts';
import { within } from '../../../runtime/within.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { mirroredDisks } from './disks.ts';

const propose_timeout_ms = 5_000;

export async function recordCleanStop(
  world: ActionWorld,
  guest: Pick<GuestInfo, 'uuid' | 'epoch'>,
  replicas: readonly MirrorJob[],
): Promise<void> {
  const instance = world.state.get('instances', guest.uuid);
  if (replicas.length === 0 || instance?.owner.epoch !== guest.epoch) return;
  const failed = replicas.filter(({ own_failed }) => own_failed);
  if (failed.length > 0) return await recordFailed(world, guest, failed);
  const disks = mirroredDisks(world.state, instance).filter(({ disk, mirror }) => {
    const job = replicas.find((one) => one.disk === disk.uuid);
    return mirror.in_sync.length > 1 && job?.state === 'in-sync' && job.since >= mirror.since;
  });
  if (disks.length === 0) return;
  const proposed = world.propose({
    type: 'mirror-even',
    time: world.env.wall_s(),
    uuid: instance.uuid,
    if_epoch: guest.epoch,
    disks: disks.map(({ disk, mirror }) => ({ uuid: disk.uuid, if_epoch: mirror.epoch })),
  });
  await within(
    world.env.after,
    proposed,
    propose_timeout_ms,
    'recording that the replicas are identical',
  ).catch((error: Error) =>
    world.env.log('info', 'the next start will need a full resync', {
      instance: instance.name,
      error: error.message,
    }),
  );
}

async function recordFailed(
  world: ActionWorld,
  { uuid, epoch }: Pick<GuestInfo, 'uuid' | 'epoch'>,
  failed: readonly MirrorJob[],
): Promise<void> {
  const proposed = failed.map(({ disk }) =>
    world.propose({ type: 'mirror-failed', time: world.env.wall_s(), uuid, if_epoch: epoch, disk }),
  );
  // An error is only logged, because the guest has ended in any case, and the job that stopped it must learn
  // that.
  await within(
    world.env.after,
    Promise.all(proposed),
    propose_timeout_ms,
    'recording a replica failure',
  ).catch((error: Error) =>
    world.env.log('error', 'a replica has failed, and the failure may not be recorded in the Raft log', {
      instance: uuid,
      error: error.message,
    }),
  );
}
