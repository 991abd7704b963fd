/**
 * Finds and ejects the CD-ROM images in a backup's settings. A backup does not contain these images, so a
 * restore must not depend on them.
 */

import { cdrom_images } from '../../../config/hypervisors/kvm-values.ts';
import { os_iso_params } from '../../../config/instances/os-parameters.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';

/** The parameters that put an image into a drive, with their values. */
export function mediaOf({ hvparams, osparams }: InstanceBackup): readonly (readonly [string, string])[] {
  const drives = [
    ...cdrom_images.map((name) => [name, hvparams[name]] as const),
    ...os_iso_params.map((name) => [name, osparams[name]] as const),
  ];
  return drives.flatMap(([name, image]) => (image ? [[name, String(image)] as const] : []));
}

/**
 * Empties CD-ROM drives as `skein instance eject` does.
 * @param names The parameters of the drives to empty. By default, all drives are emptied.
 */
export function withoutMedia(
  settings: InstanceBackup,
  names: readonly string[] = mediaOf(settings).map(([name]) => name),
): InstanceBackup {
  const [hvparams, osparams] = [{ ...settings.hvparams }, { ...settings.osparams }];
  for (const name of os_iso_params) if (names.includes(name)) delete osparams[name];
  for (const name of cdrom_images) if (names.includes(name)) hvparams[name] = '';
  if (names.length > 0 && hvparams['boot_order'] === 'cdrom') hvparams['boot_order'] = 'disk';
  return { ...settings, hvparams, osparams };
}
