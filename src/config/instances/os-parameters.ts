/** The table of OS parameters that Skein reads itself. No OS definition needs to list them. */
import type { Params } from '../value-types.ts';

/** An image for the first disk: a name in the catalog, a path or a URL. */
export const os_image_param = 'os-image';

/** The name of an ISO in the catalog, for the first CD-ROM drive. */
export const os_iso_param = 'os-iso';

export const cloud_init_params = {
  enabled: 'cloud-init',
  /** One on each line. */
  ssh_keys: 'cloud-init-ssh-keys',
  /** It may be private. */
  user_data: 'cloud-init-user-data',
  dns: 'cloud-init-dns',
} as const;

export const own_os_params: readonly string[] = [
  os_image_param,
  os_iso_param,
  ...Object.values(cloud_init_params),
];

export function usesCloudInit(osparams: Params): boolean {
  const value = osparams[cloud_init_params.enabled];
  return value === 'yes' || value === true;
}

/** The items of a list that is separated by commas or spaces. */
export function wordsIn(value: Params[string] | undefined): readonly string[] {
  return String(value ?? '').match(/[^\s,]+/g) ?? [];
}
