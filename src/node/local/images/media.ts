/**
 * Provides the CD-ROMs of a guest. The first drive holds an ISO from the image catalog, and the second holds
 * another ISO or the cloud-init volume (`seed`). Each host has its own files, so their paths are filled in at
 * every start and migration.
 */

import {
  os_iso_param,
  os_iso_params,
  os_iso2_param,
  usesCloudInit,
} from '../../../config/instances/os-parameters.ts';
import type { Instance, Params } from '../../../config/model.ts';
import type { GuestSpec } from '../../../drivers/hypervisor/types.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { cachedImage, imageDriver } from './images.ts';
import { type Occasion, writeSeed } from './seed-volume.ts';

async function isoPath(world: ActionWorld, name: string, signal?: AbortSignal): Promise<string> {
  const task = { signal: signal ?? new AbortController().signal, progress: () => undefined };
  return imageDriver(world.drivers).cache.pathOf((await cachedImage(world, name, task)).uuid);
}

/** Adds this host's file paths for the guest's `media` to its hypervisor parameters. */
export async function withOwnMedia(
  world: ActionWorld,
  instance: Instance,
  guest: GuestSpec,
  occasion: Occasion,
  signal?: AbortSignal,
): Promise<GuestSpec> {
  const { iso, iso2, seed } = guest.media ?? {};
  const paths = {
    ...(iso !== undefined && { cdrom_image_path: await isoPath(world, iso, signal) }),
    ...(iso2 !== undefined && { cdrom2_image_path: await isoPath(world, iso2, signal) }),
    ...(seed && { cdrom2_image_path: await writeSeed(world, instance, guest, occasion) }),
  };
  const { seed_contents: _written, ...rest } = guest;
  return { ...rest, hvparams: { ...guest.hvparams, ...paths } };
}

/** Removes the paths that {@link withOwnMedia} has added, for a guest that is described to another host. */
export function withoutOwnMedia(guest: GuestSpec): GuestSpec {
  const { iso, iso2, seed } = guest.media ?? {};
  const paths = {
    ...(iso !== undefined && { cdrom_image_path: '' }),
    ...((seed || iso2 !== undefined) && { cdrom2_image_path: '' }),
  };
  return { ...guest, hvparams: { ...guest.hvparams, ...paths } };
}

/**
 * Returns the parameters that attach the cloud-init volume through virtio-scsi, unless the CD-ROM bus is
 * already determined. The kernels of cloud images often lack the driver for the SATA controller of q35, but
 * they all support virtio.
 */
function seedBus(hvparams: Params, has_iso: boolean): Params {
  const is_chosen = has_iso || hvparams['cdrom_image_path'] || hvparams['cdrom_disk_type'];
  if (is_chosen || hvparams['disk_type'] !== 'paravirtual') return {};
  return { cdrom_disk_type: 'scsi-cd', scsi_controller_type: 'virtio-scsi-pci' };
}

/**
 * Appends the CD-ROM to the boot order. An empty disk cannot boot, so the guest boots from the ISO until the
 * installer has finished.
 */
function isoBootOrder({ boot_order }: Params): Params {
  return String(boot_order).includes('cdrom') ? {} : { boot_order: `${boot_order},cdrom` };
}

export function hasMedia({ osparams }: Instance): boolean {
  return os_iso_params.some((name) => osparams[name]) || usesCloudInit(osparams);
}

/**
 * Returns the guest with the drives that its instance is configured with, but without their files.
 * @param missing The ISOs that this host cannot get.
 */
export function withDrives(instance: Instance, guest: GuestSpec, missing: readonly string[] = []): GuestSpec {
  const { hvparams } = guest;
  const isoIn = (param: string, drive: string): string => {
    // If a hypervisor parameter already gives a path for this drive, that path takes precedence over the ISO.
    const name = hvparams[drive] ? '' : String(instance.osparams[param] ?? '');
    return missing.includes(name) ? '' : name;
  };
  const seed = usesCloudInit(instance.osparams) && !hvparams['cdrom2_image_path'];
  const iso = isoIn(os_iso_param, 'cdrom_image_path');
  const iso2 = seed ? '' : isoIn(os_iso2_param, 'cdrom2_image_path');
  const media = { ...(iso !== '' && { iso }), ...(iso2 !== '' && { iso2 }), ...(seed && { seed }) };
  const more = { ...(seed && seedBus(hvparams, iso !== '')), ...(iso !== '' && isoBootOrder(hvparams)) };
  return { ...guest, media, hvparams: { ...hvparams, ...more } };
}

/** Adds the media that an instance is configured with to a guest that is about to boot. */
export async function withMedia(
  world: ActionWorld,
  instance: Instance,
  guest: GuestSpec,
  signal?: AbortSignal,
): Promise<GuestSpec> {
  const { iso, iso2 } = withDrives(instance, guest).media ?? {};
  const missing: string[] = [];
  for (const name of [iso ?? [], iso2 ?? []].flat())
    await isoPath(world, name, signal).catch((error: Error) => {
      // Start without the ISO, because a missing ISO that was never ejected must not prevent a failover.
      world.env.log('warn', 'starting a guest without its ISO', {
        instance: guest.name,
        error: error.message,
      });
      missing.push(name);
    });
  return withOwnMedia(world, instance, withDrives(instance, guest, missing), 'start', signal);
}

export const ejectMedium: Actions['instance.eject'] = async ({ drivers }, { instance, name, hypervisor }) => {
  const driver = hypervisorOf(drivers, hypervisor);
  if ((await driver.list()).some(({ uuid, state }) => uuid === instance && state !== 'shutdown'))
    await driver.eject?.(name);
  return null;
};
