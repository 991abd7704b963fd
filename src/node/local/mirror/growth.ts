/**
 * Gives a running guest the new size of a mirrored disk (docs/internals/mirror.md, "Growing, adding and
 * removing disks"). QEMU's old mirror job first brings the secondary replica up to date, and is then replaced
 * by a job for the new size, without copying or comparing the whole disk.
 */
import { featureOf } from '../../../drivers/hypervisor/features.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { MirrorJob } from '../../../drivers/mirror/types.ts';
import { within } from '../../../runtime/within.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { MirrorView } from './decide.ts';
import type { DiskMemory, Growth } from './disk-memory.ts';
import type { MirroredDisk } from './disks.ts';
import { act_timeout_ms, type MirrorLoopDeps } from './loop-deps.ts';
import { isUsedByJob } from './used-by-job.ts';

interface MirrorTarget {
  readonly driver: HypervisorDriver;
  readonly mirrored: MirroredDisk;
  readonly memory: DiskMemory;
}

/**
 * How long the guest waits for its new space while the secondary catches up. After that it gets the space
 * anyway, at the cost of a comparison of the whole disk.
 */
const catch_up_ms = 30_000;
/** The attempts to replace the mirror job are limited, because each attempt pauses the guest. */
const max_attempts = 3;

/**
 * Returns the state of the disk's growth. It never waits for the storage, because the caller (a pass of
 * loop.ts) may also have to let stalled writes complete without the secondary.
 */
export function observeGrowth(
  deps: MirrorLoopDeps,
  target: MirrorTarget,
  job: MirrorJob | undefined,
): MirrorView['growth'] {
  const { mirrored, memory } = target;
  const size_bytes = mirrored.disk.size * bytes_per_mib;
  if (memory.growth?.is_switching) return 'waiting';
  if ((job?.size_bytes ?? size_bytes) >= size_bytes) return undefined;
  if (memory.growth?.size_bytes !== size_bytes) memory.growth = { size_bytes, attempts: 0 };
  const { growth } = memory;
  if (growth.ready_at_ms === undefined) {
    if (!growth.is_checking) void checkVolume(deps, target, growth);
    return 'waiting';
  }
  const is_hopeless =
    mirrored.mirror.nodes.length < 2 || memory.problem !== '' || growth.attempts >= max_attempts;
  return is_hopeless || deps.env.now_ms() - growth.ready_at_ms > catch_up_ms ? 'overdue' : 'ready';
}

async function checkVolume(
  { env, state, drivers }: MirrorLoopDeps,
  { mirrored: { instance, disk, spec }, memory }: MirrorTarget,
  growth: Growth,
): Promise<void> {
  growth.is_checking = true;
  try {
    const storage = storageOf(drivers, disk.dev_type);
    if ((await storage.info(spec)).size >= spec.size) growth.ready_at_ms = env.now_ms();
    // No job uses the instance, so the job that should have grown the volume has failed. Grow the volume
    // here.
    else if (!isUsedByJob(state, instance)) await storage.grow(spec);
  } catch (error) {
    const { message } = error as Error;
    if (message !== memory.last_error)
      env.log('warn', 'cannot grow a primary replica yet', { instance: instance.name, error: message });
    memory.last_error = message;
  } finally {
    growth.is_checking = false;
  }
}

/**
 * Replaces the mirror job with one for the new size. This runs in the background: if the secondary stalls,
 * pausing the guest has to wait until loop.ts lets the pending writes complete without the secondary.
 */
export function beginSwitch({ env }: MirrorLoopDeps, { driver, mirrored, memory }: MirrorTarget): void {
  const { instance, disk } = mirrored;
  const growth = memory.growth!;
  growth.is_switching = true;
  growth.attempts += 1;
  const grown = featureOf(driver, 'mirror').grow(instance.name, disk.uuid, growth.size_bytes);
  void within(env.after, grown, act_timeout_ms, `growing disk ${disk.uuid}`)
    .catch(({ message }: Error) =>
      env.log('warn', 'a grown disk may need a full resync', { instance: instance.name, error: message }),
    )
    .finally(() => {
      growth.is_switching = false;
    });
}
