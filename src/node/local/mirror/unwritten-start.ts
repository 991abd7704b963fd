/**
 * Puts the secondary replicas back in sync if the primary storage begins to hang during a start, before the
 * guest has written anything (docs/internals/mirror.md, "A start on hung storage"). The storage itself proves
 * that nothing was written, because a blocked hypervisor does not answer.
 */
import { stoppedRecordObstacle } from '../../../config/disks/stopped-sync.ts';
import type { Instance } from '../../../config/model.ts';
import { startTask } from '../../../runtime/task.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { type MirroredDisk, mirroredDisks } from './disks.ts';
import { type FreshEpochs, mayRestore, proposeInSync } from './failed-start.ts';
import { generationsOf } from './generations/check.ts';
import { needNoOrphan } from './guest-here.ts';
import { isUsedByJob } from './used-by-job.ts';

/** A hang is not noticed earlier. */
const first_check_ms = 15_000;
const check_ms = 2_000;
/** After this long, a guest may have state in its memory that is worth more than a quick failover. */
const watch_ms = 300_000;

/** Resolves to whether the secondary replica still has every write, although it counts as out of sync. */
export type UnwrittenProof = (now: MirroredDisk) => Promise<boolean>;

/** Call this before the hypervisor opens the disks. It never rejects. */
export async function beginProof(
  world: ActionWorld,
  instance: Instance,
  fresh: FreshEpochs,
): Promise<UnwrittenProof> {
  const begin = async (before: MirroredDisk) => {
    const watch = generationsOf(world, before).watchWrites(before.spec);
    return [before.disk.uuid, { before, isUnwritten: await watch.catch(() => null) }] as const;
  };
  const disks = mirroredDisks(world.state, instance).filter(
    ({ disk, mirror }) => fresh.get(disk.uuid) === mirror.epoch,
  );
  const watches = new Map(await Promise.all(disks.map(begin)));
  return async ({ disk, mirror }) => {
    const { before, isUnwritten } = watches.get(disk.uuid) ?? {};
    if (!isUnwritten || before?.mirror.since !== mirror.since || before.disk.size !== disk.size) return false;
    return await isUnwritten();
  };
}

/** Watches a start in the background, until its replicas are in sync or have been written. */
export function watchStart(world: ActionWorld, { uuid, owner }: Instance, proof: UnwrittenProof): void {
  const { env, state } = world;
  const end_ms = env.now_ms() + watch_ms;

  function current(): Instance | undefined {
    const instance = state.get('instances', uuid);
    return instance?.owner.epoch === owner.epoch && mayRestore(world) ? instance : undefined;
  }

  function isFree(): boolean {
    const instance = current();
    if (instance === undefined || world.mayStart() !== null || isUsedByJob(state, instance)) return false;
    return stoppedRecordObstacle(state, instance) === null;
  }

  async function check(): Promise<number | null> {
    const instance = env.now_ms() < end_ms ? current() : undefined;
    const disks = instance ? mirroredDisks(state, instance) : [];
    const behind = disks.filter(({ mirror }) => mirror.in_sync.length === 1);
    if (instance === undefined || behind.length === 0) return null;
    if ((await Promise.all(behind.map(proof))).includes(false)) return null;
    if (isFree()) await world.controlGuest(uuid, () => leaveHungStorage(world, behind, proof, isFree));
    return check_ms;
  }

  startTask(env, null, {
    first_ms: first_check_ms,
    retry_ms: check_ms,
    on_failure: ['info', 'the secondary replica of a guest that has not written is still out of sync'],
    run: check,
  });
}

/**
 * Takes the next step: it kills a guest whose storage hangs, or records the secondary replicas as in sync
 * once the guest can run no more code. Repair then fails the instance over.
 * @param isFree Whether this node owns the instance and no job uses it, so that no other start is under way.
 */
async function leaveHungStorage(
  world: ActionWorld,
  behind: readonly MirroredDisk[],
  proof: UnwrittenProof,
  isFree: () => boolean,
): Promise<void> {
  const { instance } = behind[0]!;
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const findGuest = async () => (await driver.list()).find(({ uuid }) => uuid === instance.uuid);
  const guest = await findGuest();
  if (guest?.storage_hang !== undefined && isFree()) {
    const fields = { instance: instance.name };
    world.env.log('warn', 'ending a guest whose storage hangs before its first write', fields);
    return void (await driver.stop(instance.name, 0, false));
  }
  if (guest !== undefined && !guest.is_isolated) return;
  await needNoOrphan(world, instance);
  for (const one of behind) {
    if (!isFree()) return;
    // From here on, any other writer must raise the disk's epoch first, which voids the entry below.
    await world.drivers.mirror.withdraw(one.disk.uuid, one.mirror.epoch);
    const left = await findGuest();
    // The storage may have returned just before the kill, and the guest may have completed its write then.
    if ((left !== undefined && !left.is_isolated) || !(await proof(one)) || !isFree()) return;
    await proposeInSync(world, one);
  }
}
