/** Helpers for using the optional features that only some hypervisor drivers have. */
import type { MirrorJob } from '../mirror/types.ts';
import { DriverError } from '../types.ts';
import type { HypervisorDriver, HypervisorFeatures } from './types.ts';

type Feature = keyof HypervisorFeatures;

const titles: Readonly<Record<Feature, string>> = {
  migration: 'live migration',
  postcopy: 'post-copy migration',
  hotplug: 'hotplug of disks and NICs',
  resize: 'hotplug of vCPUs and memory',
  balloon: 'changing the memory of a running instance',
  mirror: 'mirrored disks',
  freeze: 'freezing the file systems of an instance',
  capture: 'reading the disks of a running instance',
  diskMoves: 'converting or moving the disks of a running instance',
};

export function unsupportedText(driver: Pick<HypervisorDriver, 'name'>, feature: Feature): string {
  return `hypervisor ${driver.name} does not support ${titles[feature]}`;
}

/** @throws DriverError `unsupported` */
export function featureOf<F extends Feature>(driver: HypervisorDriver, feature: F): HypervisorFeatures[F] {
  const features: Partial<HypervisorFeatures> = driver;
  const found = features[feature];
  if (found === undefined) throw new DriverError('unsupported', unsupportedText(driver, feature));
  return found;
}

/** Returns the mirror jobs of a guest, or an empty list if its hypervisor cannot mirror disks. */
export function mirrorJobs(
  driver: Pick<HypervisorDriver, 'mirror'>,
  name: string,
  drain = false,
): Promise<readonly MirrorJob[]> {
  return driver.mirror?.jobs(name, drain) ?? Promise.resolve([]);
}
