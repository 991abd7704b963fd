/**
 * Takes a snapshot of an instance on its primary node, either with the storage's native snapshots or by
 * copying the disks. Neither method changes the guest's block devices or its image format.
 */

import type { Instance, Snapshot } from '../../../config/model.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import { type ActionContext, type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { withCapture } from '../disks/capture.ts';
import { copying } from '../disks/copy-control.ts';
import { hostVolumes, removeVolumes, snapshotOf, writeOrRemove } from './volumes.ts';

type Taken = NodeVerbs['snapshot.take']['result'];

const freeze_limit_ms = 60_000;
/** The maximum time for which the guest is paused. After it, the guest resumes and the snapshot fails. */
const pause_limit_ms = 10_000;

async function runningOn(
  world: ActionWorld,
  { uuid, hypervisor }: Instance,
): Promise<HypervisorDriver | null> {
  const driver = hypervisorOf(world.drivers, hypervisor);
  return (await driver.list()).some((guest) => guest.uuid === uuid && guest.state !== 'shutdown')
    ? driver
    : null;
}

export const chooseMethod: Actions['snapshot.method'] = async (world, args) => {
  const instance = instanceOf(world, args.instance);
  // A native snapshot needs volumes of the instance's own disk template. The snapshot volumes of DRBD disks
  // belong to another storage driver, which knows nothing of those disks.
  if (args.volumes.some(({ dev_type }) => dev_type !== instance.disk_template)) return { method: 'copy' };
  const driver = await runningOn(world, instance);
  if (driver !== null && args.volumes.length > 1 && driver.whilePaused === undefined)
    return { method: 'copy' };
  for (const volume of hostVolumes(world, args))
    if (!(await volume.storage.snapshots?.isPossible(volume))) return { method: 'copy' };
  return { method: 'native' };
};

async function takeNative(
  world: ActionWorld,
  instance: Instance,
  snapshot: Snapshot,
  freeze: boolean,
): Promise<Taken> {
  const volumes = hostVolumes(world, snapshot);
  const finish = async (): Promise<void> => {
    for (const volume of volumes) await volume.storage.snapshots!.finish?.(volume);
  };
  /**
   * Wait for all calls even if one fails, so that none is still running when the volumes are removed after
   * the failure.
   */
  const create = async (): Promise<void> => {
    const ends = await Promise.allSettled(volumes.map((volume) => volume.storage.snapshots!.create(volume)));
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
  };
  const driver = await runningOn(world, instance);
  if (driver === null) {
    await create().then(finish);
    return { consistency: 'stopped', paused_ms: 0 };
  }
  const atOneInstant = async (): Promise<number> => {
    const begun_ms = world.env.now_ms();
    // A single volume needs no pause of the guest. The storage makes its snapshot atomic, and holds back the
    // guest's writes in the meantime.
    if (volumes.length === 1) await create();
    else if (driver.whilePaused) await driver.whilePaused(instance.name, pause_limit_ms, create);
    else throw new Error(`the guest of ${instance.name} was started in the meantime`);
    return world.env.now_ms() - begun_ms;
  };
  const { value, frozen } =
    driver.freeze && freeze
      ? await driver.freeze.whileFrozen(instance.name, freeze_limit_ms, atOneInstant)
      : { value: await atOneInstant(), frozen: false };
  await finish();
  return { consistency: frozen ? 'frozen' : 'crash', paused_ms: value };
}

function takeCopy(
  world: ActionWorld,
  instance: Instance,
  snapshot: Snapshot,
  freeze: boolean,
  ctx: ActionContext,
): Promise<Taken> {
  return withCapture(
    world,
    instance,
    { freeze, signal: ctx.signal },
    async ({ disks, consistency, paused_ms }) => {
      for (const { storage, disk, snapshot: volume } of hostVolumes(world, snapshot)) {
        const { source } = disks.find(({ spec }) => spec.uuid === disk.uuid)!;
        const [text, total] = [`copying disk ${volume.index}`, volume.size * bytes_per_mib];
        await storage.copy(volume, source, {
          may_share: false,
          keeps_reserve: true,
          ...copying(world, ctx, text, total),
        });
        await storage.deactivate(volume);
      }
      return { consistency, paused_ms };
    },
  );
}

export const takeSnapshot: Actions['snapshot.take'] = (world, { snapshot: uuid, freeze }, ctx) => {
  const snapshot = snapshotOf(world, uuid);
  const instance = instanceOf(world, snapshot.instance);
  if (instance.owner.node !== world.node_uuid)
    throw new Error(`this node is not the primary node of ${instance.name}`);
  return writeOrRemove(world, snapshot, ctx.signal, async () => {
    // If the agent crashed during this step, it may have left some volumes that were captured at an earlier
    // instant.
    await removeVolumes(world, snapshot);
    const { consistency, paused_ms } =
      snapshot.method === 'native'
        ? await takeNative(world, instance, snapshot, freeze)
        : await takeCopy(world, instance, snapshot, freeze, ctx);
    return { consistency, paused_ms: Math.ceil(paused_ms) };
  });
};
