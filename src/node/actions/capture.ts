/** Gives a step all disks of an instance as they were at one instant, whether or not its guest is running. */

import type { Instance } from '../../config/model.ts';
import type { CaptureExport, Tracking } from '../../drivers/hypervisor/capture-types.ts';
import { featureOf } from '../../drivers/hypervisor/features.ts';
import type { DiskAccess, DiskSpec } from '../../drivers/storage/types.ts';
import { withActiveDisks } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { hypervisorOf, storageOf } from '../host/drivers.ts';
import type { ActionWorld } from './types.ts';

export interface CapturedDisk {
  readonly spec: DiskSpec;
  /** Raw data, for reading only. For a running guest it is the URI of {@link nbd}. */
  readonly source: DiskAccess;
  /** Undefined if the guest is not running. */
  readonly nbd?: CaptureExport;
}

export interface Capture {
  /** In the order of the instance's disks, including its state disks. */
  readonly disks: readonly CapturedDisk[];
  /** `stopped`: no guest was running. `frozen`: it had flushed its file systems. `crash`: like after a power failure. */
  readonly consistency: 'stopped' | 'frozen' | 'crash';
  /** Why the changes after {@link Tracking.since} are unknown. Null if every disk has {@link CaptureExport.bitmap}. */
  readonly untracked: string | null;
  readonly paused_ms: number;
}

export interface CaptureOptions {
  readonly tracking?: Tracking;
  /** The default is true: freeze the guest's file systems if its guest agent answers. */
  readonly freeze?: boolean;
}

const freeze_limit_ms = 60_000;

/**
 * Runs on the instance's primary node, in a job that holds the instance's lock. What `use` has read is valid only if this
 * function resolves, so a caller publishes its copy afterwards.
 */
export async function withCapture<T>(
  world: ActionWorld,
  instance: Instance,
  options: CaptureOptions,
  use: (capture: Capture) => Promise<T>,
): Promise<T> {
  const { name, disk_template: template } = instance;
  const driver = hypervisorOf(world.drivers, instance.hypervisor);
  const specs = diskSpecs(world.state, instance);
  if (!(await driver.list()).some(({ uuid }) => uuid === instance.uuid)) {
    const storage = storageOf(world.drivers, template);
    const placed = specs.map((spec) => ({ template, spec }));
    return await withActiveDisks(world, placed, async () => {
      const disks: CapturedDisk[] = [];
      for (const spec of specs) disks.push({ spec, source: await storage.activate(spec, 'exclusive') });
      return await use({ disks, consistency: 'stopped', untracked: 'the guest is stopped', paused_ms: 0 });
    });
  }
  const capture = featureOf(driver, 'capture');
  try {
    await capture.prepare(
      name,
      specs.map(({ uuid }) => uuid),
    );
    const begin = () => capture.begin(name, options.tracking ?? null);
    const { value: open, frozen } =
      driver.freeze && options.freeze !== false
        ? await driver.freeze.whileFrozen(name, freeze_limit_ms, begin)
        : { value: await begin(), frozen: false };
    const disks = specs.map((spec, index): CapturedDisk => {
      const nbd = open.exports[index]!;
      return { spec, nbd, source: { kind: 'uri', uri: `nbd+unix:///${nbd.name}?socket=${nbd.socket}` } };
    });
    const { untracked, paused_ms } = open;
    const value = await use({ disks, consistency: frozen ? 'frozen' : 'crash', untracked, paused_ms });
    await capture.check(name);
    return value;
  } finally {
    await capture
      .end(name)
      .catch((error: Error) =>
        world.env.log('warn', 'cannot end the capture of disks', { instance: name, error: error.message }),
      );
  }
}
