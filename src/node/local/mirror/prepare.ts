/**
 * Prepares mirrored disks before a guest starts or resumes here, or before one of Skein's programs writes
 * them. Afterwards the Raft log lists only this host's replicas as in sync, and no other host can write them.
 * They may then be written without the secondary during the disk's current epoch, a counter that rises
 * whenever the secondary is marked as out of sync. The secondary replicas resync later, while the guest runs
 * (loop.ts) or while it is stopped (stopped-loop.ts).
 */
import type { Command } from '../../../config/commands.ts';
import { isUnwritten } from '../../../config/disks/generations.ts';
import { openChoice } from '../../../config/ha/good-replica.ts';
import type { Instance } from '../../../config/model.ts';
import type { GuestMirror } from '../../../drivers/hypervisor/types.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { type MirroredDisk, mirroredDisks, mirrorSpec } from './disks.ts';
import { type FreshEpochs, isSecondaryComplete } from './failed-start.ts';
import { guestOptions } from './guest-options.ts';
import { needWritableReplicas } from './test-writes.ts';

const attempts = 10;
const retry_ms = 500;

/**
 * The socket through which QEMU writes each secondary replica, by disk UUID. It is empty without mirrored
 * disks.
 */
export type MirrorSockets = ReadonlyMap<string, GuestMirror>;

/**
 * @param check Throws if this host no longer owns the instance.
 * @param arrives Whether the guest has migrated here and not run here yet, so that replicas in sync are
 * identical.
 * @param concerns Selects the disks by UUID. For a running guest, these are the disks that are not attached
 * yet.
 * @param fresh Gets the epochs that this call creates while the secondary replica is complete.
 * @throws if the Raft log does not record in time that only this host's replicas are in sync.
 */
export async function prepareMirrors(
  world: ActionWorld,
  uuid: string,
  check: () => void,
  arrives = false,
  concerns: (disk: string) => boolean = () => true,
  fresh: FreshEpochs = new Map(),
): Promise<MirrorSockets> {
  const sockets = new Map<string, GuestMirror>();
  const { mirror } = world.drivers;
  const instance = world.state.get('instances', uuid);
  // If the primary replica failed before a `cluster recover`, an administrator must choose which replica to
  // keep. That must be checked here: the recovery has already marked the secondary out of sync, so this
  // function proposes no Raft log entry that could be refused instead.
  const choice = instance && openChoice(world.state, instance);
  if (choice) throw new Error(choice);
  await needBetterThanSecondaries(world, disksOf(world, instance, concerns));
  // `close` blocks writes from the previous primary, even if its process is still running. It can run
  // alongside the proposal, because this node never agrees to be a secondary while it owns the instance.
  const to_fence = disksOf(world, instance, concerns);
  const [{ disks, identical_in }] = await Promise.all([
    markSecondariesOutOfSync(world, uuid, check, arrives, concerns, fresh),
    ...to_fence.map(({ disk, mirror: { epoch } }) => mirror.close(disk.uuid, epoch)),
  ]);
  const begin = async (mirrored: MirroredDisk): Promise<void> => {
    const { disk } = mirrored;
    const { epoch } = mirrored.mirror;
    const { path } = await storageOf(world.drivers, disk.dev_type).info(mirrored.spec);
    const spec = mirrorSpec(world.state, mirrored, path);
    const options = await guestOptions(world, mirrored, await mirror.lead(spec, null));
    await mirror.release(disk.uuid, epoch);
    const even = identical_in.get(disk.uuid) === epoch;
    sockets.set(disk.uuid, {
      socket: mirror.socketOf(disk.uuid),
      size_bytes: spec.size_bytes,
      epoch,
      even,
      ...options,
    });
  };
  await Promise.all(disks.map(begin));
  return sockets;
}

/**
 * Tests the primary replicas before complete secondary ones are given up for them. A failover from a lost
 * host has no other replica to fall back on, and does not wait for the test.
 */
async function needBetterThanSecondaries(world: ActionWorld, disks: readonly MirroredDisk[]): Promise<void> {
  const isUsable = (uuid: string): boolean => {
    const node = world.state.get('nodes', uuid);
    return node !== undefined && !node.offline && !isLost(node);
  };
  const at_stake = disks.filter((one) => isSecondaryComplete(world, one) && one.mirror.nodes.every(isUsable));
  if (at_stake.length === 0) return;
  const remedy = `the secondary replica has all data, and this uses it: skein instance failover ${at_stake[0]!.instance.name}`;
  await needWritableReplicas(world, at_stake, remedy);
}

const disksOf = (
  { state }: ActionWorld,
  instance: Instance | undefined,
  concerns: (disk: string) => boolean,
): readonly MirroredDisk[] =>
  instance ? mirroredDisks(state, instance).filter(({ disk }) => concerns(disk.uuid)) : [];

async function markSecondariesOutOfSync(
  world: ActionWorld,
  uuid: string,
  check: () => void,
  arrives: boolean,
  concerns: (disk: string) => boolean,
  fresh: FreshEpochs,
): Promise<{
  readonly disks: readonly MirroredDisk[];
  /**
   * For each disk whose replicas were identical, the new epoch that this call created. Nothing has been
   * written in that epoch yet, so no data needs to be copied.
   */
  readonly identical_in: ReadonlyMap<string, number>;
}> {
  const identical_in = new Map<string, number>();
  let why = '';
  for (let attempt = 1; ; attempt += 1) {
    check();
    const instance = world.state.get('instances', uuid);
    const disks = disksOf(world, instance, concerns);
    const others: MirroredDisk[] = [];
    for (const one of disks) if (!(await mayRelease(world, one))) others.push(one);
    if (!instance || others.length === 0) return { disks, identical_in };
    if (attempt > attempts)
      throw new Error(
        `the cluster did not allow ${instance.name} to run on this node's replicas alone${why}`,
      );
    const command: Command = {
      type: 'mirror-alone',
      time: world.env.wall_s(),
      uuid,
      if_epoch: instance.owner.epoch,
      disks: others.map(({ disk, mirror }) => ({ uuid: disk.uuid, if_epoch: mirror.epoch })),
    };
    const complete = others.filter((one) => isSecondaryComplete(world, one));
    await world.propose(command).then(
      () => {
        for (const { disk, mirror } of complete) fresh.set(disk.uuid, mirror.epoch + 1);
        for (const { disk, mirror } of others)
          if (mirror.even || (arrives && mirror.in_sync.length > 1))
            identical_in.set(disk.uuid, mirror.epoch + 1);
      },
      (error: Error) => {
        why = `: ${error.message}`;
        world.env.log('info', 'cannot mark the secondary replicas out of sync', {
          instance: instance.name,
          error: error.message,
        });
      },
    );
    await sleep(world.env, attempt === 1 ? 0 : retry_ms);
  }
}

async function mayRelease(world: ActionWorld, { disk, mirror }: MirroredDisk): Promise<boolean> {
  // In this epoch, the Raft log still treats the primary replica as unwritten and may fall back on the
  // secondary. A new epoch is needed before writing.
  if (isUnwritten(world.state, disk)) return false;
  const alone = mirror.in_sync.length === 1 && mirror.in_sync[0] === world.node_uuid;
  return alone && (await world.drivers.mirror.withdrawn(disk.uuid)) < mirror.epoch;
}
