/** The table of OS parameters that Skein reads itself. No OS definition needs to list them. */
import type { Params } from '../value-types.ts';

/** An image for the first disk: a name in the catalog, a path or a URL. */
export const os_image_param = 'os-image';

/** The name of an ISO in the catalog, for the first CD-ROM drive. */
export const os_iso_param = 'os-iso';

/**
 * The name of an ISO for the second CD-ROM drive. If it is set, the cloud-init volume cannot use that drive.
 */
export const os_iso2_param = 'os-iso2';

export const os_iso_params: readonly string[] = [os_iso_param, os_iso2_param];

export const cloud_init_params = {
  enabled: 'cloud-init',
  /** SSH public keys, one per line. */
  ssh_keys: 'cloud-init-ssh-keys',
  /** The user data. It may be given as a private (encrypted) OS parameter. */
  user_data: 'cloud-init-user-data',
  /**
   * Base64-encoded user data, which is used instead of `user_data` if the data is not UTF-8 text. It must be
   * a private OS parameter.
   */
  user_data_base64: 'cloud-init-user-data-base64',
  dns: 'cloud-init-dns',
  /**
   * When the guest applies its network settings: `every-boot` or `first-boot`. If this is not set, the
   * cloud-init volume is built as it was at feature level 3.
   */
  network: 'cloud-init-network',
} as const;

export const user_data_params: readonly string[] = [
  cloud_init_params.user_data,
  cloud_init_params.user_data_base64,
];

export const max_user_data_bytes: number = 256 * 1024;
/** Even when encoded as UTF-8, this many characters fit into one environment variable of an OS script. */
export const max_ssh_keys_chars = 32_768;

export const own_os_params: readonly string[] = [
  os_image_param,
  ...os_iso_params,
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
