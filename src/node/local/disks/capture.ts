/**
 * Gives a job step read access to all disks of an instance as they were at one instant (a capture), whether
 * or not the guest is running.
 */

import { doubtOf } from '../../../config/copies/doubt.ts';
import type { Doubt } from '../../../config/copies/doubt-marks.ts';
import { unfitSource } from '../../../config/ha/good-replica.ts';
import type { Instance } from '../../../config/model.ts';
import type {
  CaptureExport,
  ChangedRange,
  ServeOptions,
  Tracking,
} from '../../../drivers/hypervisor/capture-types.ts';
import { featureOf } from '../../../drivers/hypervisor/features.ts';
import { accessPath, type DiskAccess, type DiskSpec } from '../../../drivers/storage/types.ts';
import { unlessAborted } from '../../../runtime/unless-aborted.ts';
import { hypervisorOf, storageOf } from '../../base/host/drivers.ts';
import { type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { deactivateDisks, heldDisks, withActiveDisks } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { needCurrentReplicas } from '../mirror/generations/check.ts';

export interface CapturedDisk {
  readonly spec: DiskSpec;
  /** Read-only access to the disk's raw data. For a running guest, this is the URI of {@link nbd}. */
  readonly source: DiskAccess;
  /** The NBD export of the disk. Undefined if the volume is read directly because no guest writes to it. */
  readonly nbd?: CaptureExport;
  /**
   * The ranges that the guest, which is now stopped, wrote after the backup {@link Tracking.since}. Undefined
   * if they are unknown, or if anything else has written to the disk.
   */
  readonly changed?: readonly ChangedRange[];
}

export interface Capture {
  /**
   * The captured disks in the order of the instance's disks, including the disks that hold its firmware
   * variables and TPM state.
   */
  readonly disks: readonly CapturedDisk[];
  /**
   * How consistent the data is. `stopped`: no guest was running. `frozen`: the guest had flushed its file
   * systems. `crash`: the data is as it would be after a power failure.
   */
  readonly consistency: 'stopped' | 'frozen' | 'crash';
  /**
   * Why the changes after {@link Tracking.since} are unknown. Null if every disk has a bitmap or `changed`.
   */
  readonly untracked: string | null;
  readonly paused_ms: number;
}

export interface CaptureOptions extends ServeOptions {
  readonly tracking?: Tracking;
  /** Whether to freeze the guest's file systems if its guest agent responds. The default is true. */
  readonly freeze?: boolean;
  /** For a running guest, this is called as soon as the capture's point in time has been fixed. */
  readonly atInstant?: () => Promise<void>;
}

const freeze_limit_ms = 60_000;

type Use<T> = (capture: Capture) => Promise<T>;

async function volumeOf(world: ActionWorld, instance: Instance, spec: DiskSpec): Promise<CapturedDisk> {
  return { spec, source: await storageOf(world.drivers, instance.disk_template).activate(spec, 'exclusive') };
}

function accessOf(capture: CaptureExport): DiskAccess {
  return { kind: 'uri', uri: `nbd+unix:///${capture.name}?socket=${capture.socket}`, capture };
}

async function hasGuest(world: ActionWorld, instance: Instance): Promise<boolean> {
  const guests = await hypervisorOf(world.drivers, instance.hypervisor).list();
  return guests.some(({ uuid }) => uuid === instance.uuid);
}

/**
 * Returns the UUIDs of the disks that the running guest has open. They differ from the configuration while a
 * disk change is pending until the next start.
 */
async function openDisks(world: ActionWorld, instance: Instance): Promise<readonly string[]> {
  const open = await featureOf(hypervisorOf(world.drivers, instance.hypervisor), 'capture').disks(
    instance.name,
  );
  const held = heldDisks(world.state, instance).map(({ spec }) => spec.uuid);
  // The guest has an unknown disk open and lacks a configured disk. The configured disk looks pending, but
  // the guest might be using it under another UUID.
  if (open.some((uuid) => !held.includes(uuid)) && instance.disks.some((uuid) => !open.includes(uuid)))
    throw new Error(`the guest of ${instance.name} has other disks than its configuration; restart it`);
  return open;
}

/** The uuids of the disks that the guest has now, or that it would start with. */
export async function disksOfGuest(world: ActionWorld, instance: Instance): Promise<readonly string[]> {
  if (!(await hasGuest(world, instance))) return instance.disks;
  const open = await openDisks(world, instance);
  const has_retired = instance.retired?.disks.some(({ uuid }) => open.includes(uuid));
  return has_retired ? open : instance.disks.filter((uuid) => open.includes(uuid));
}

async function withSavedChanges(
  world: ActionWorld,
  instance: Instance,
  disks: readonly CapturedDisk[],
  tracking: Tracking | undefined,
): Promise<Pick<Capture, 'disks' | 'untracked'>> {
  const carried = hypervisorOf(world.drivers, instance.hypervisor).capture?.carried;
  const paths = disks.map(({ spec, source }) => ({ uuid: spec.uuid, path: accessPath(source) }));
  const changes = tracking && (await carried?.ofStopped(instance.name, paths, tracking));
  if (!changes) return { disks, untracked: 'the guest is stopped and has no valid saved bitmap' };
  return { disks: disks.map((disk, at) => ({ ...disk, changed: changes[at]! })), untracked: null };
}

async function readStopped<T>(
  world: ActionWorld,
  instance: Instance,
  { tracking }: CaptureOptions,
  use: Use<T>,
): Promise<T> {
  const specs = diskSpecs(world.state, instance);
  const placed = specs.map((spec) => ({ template: instance.disk_template, spec }));
  const value = await withActiveDisks(world, placed, async () => {
    const disks: CapturedDisk[] = [];
    for (const spec of specs) disks.push(await volumeOf(world, instance, spec));
    const tracked = await withSavedChanges(world, instance, disks, tracking);
    return await use({ ...tracked, consistency: 'stopped', paused_ms: 0 });
  });
  if (await hasGuest(world, instance))
    throw new Error(`instance ${instance.name} was started while its disks were being read`);
  return value;
}

async function readRunning<T>(
  world: ActionWorld,
  instance: Instance,
  { tracking, freeze = true, atInstant, ...serving }: CaptureOptions,
  use: Use<T>,
): Promise<T> {
  const { name } = instance;
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const capture = featureOf(driver, 'capture');
  const specs = diskSpecs(world.state, instance);
  const in_guest = await openDisks(world, instance);
  const uuids = specs.map(({ uuid }) => uuid).filter((uuid) => in_guest.includes(uuid));
  try {
    await capture.prepare(name, uuids);
    const begin = () => capture.begin(name, tracking ?? null);
    const { value: instant, frozen } =
      driver.freeze && freeze
        ? await driver.freeze.whileFrozen(name, freeze_limit_ms, begin)
        : { value: await begin(), frozen: false };
    await atInstant?.();
    async function read(): Promise<T> {
      const exports = await capture.serve(name, serving);
      const disks: CapturedDisk[] = [];
      for (const spec of specs) {
        // A pending disk, which the guest gets only at its next start, has no export. Nothing writes to it,
        // so its volume is read directly.
        const nbd = exports[uuids.indexOf(spec.uuid)];
        disks.push(nbd ? { spec, nbd, source: accessOf(nbd) } : await volumeOf(world, instance, spec));
      }
      return await use({ ...instant, disks, consistency: frozen ? 'frozen' : 'crash' });
    }
    // If the capture itself has failed, `check` throws an error that is more informative than the reader's
    // error.
    return await read().finally(() => capture.check(name));
  } finally {
    await capture
      .end(name)
      .catch((error: Error) =>
        world.env.log('warn', 'cannot end the capture of disks', { instance: name, error: error.message }),
      );
    const pending = specs.filter(({ uuid }) => !in_guest.includes(uuid));
    await deactivateDisks(
      world,
      pending.map((spec) => ({ template: instance.disk_template, spec })),
    );
  }
}

/** @throws Error unless this host has the current and undamaged data of the instance */
function needSource(world: ActionWorld, { uuid, name }: Instance): void {
  const now = instanceOf(world, uuid);
  if (now.owner.node !== world.node_uuid) throw new Error(`instance ${name} is no longer on this node`);
  const unfit = unfitSource(world.state, now);
  if (unfit !== null) throw new Error(unfit);
}

/**
 * Captures the instance's disks and passes them to `use`. It must run on the instance's primary node, in a
 * job that holds the instance's lock. The data that `use` has read is valid only if this function resolves,
 * so a caller must publish its copy only afterwards.
 */
export async function withCapture<T>(
  world: ActionWorld,
  instance: Instance,
  options: CaptureOptions,
  use: Use<T>,
): Promise<T> {
  options.signal?.throwIfAborted();
  needSource(world, instance);
  await needCurrentReplicas(world, instance);
  // A canceled step frees its guest at once, even if the reader is waiting for its destination. The step
  // itself still ends only with the reader, which may be writing.
  let reading: Promise<T> | undefined;
  const useUntilCanceled: Use<T> = (capture) => {
    reading = use(capture);
    return unlessAborted(reading, options.signal);
  };
  const value = await world.captures
    .run(instance.uuid, async () =>
      (await hasGuest(world, instance))
        ? readRunning(world, instance, options, useUntilCanceled)
        : readStopped(world, instance, options, use),
    )
    .finally(() => Promise.allSettled([reading]));
  needSource(world, instance);
  return value;
}

/**
 * Returns a function that says whether the instance's replicas were doubtful now or are when it is called.
 * Call this before a capture and the result after it, because reading a replica can reveal its failure.
 */
export function watchDoubt(world: ActionWorld, uuid: string): () => Doubt | null {
  const look = (): Doubt | null => doubtOf(world.state, world.state.get('instances', uuid));
  const before = look();
  return () => before ?? look();
}
