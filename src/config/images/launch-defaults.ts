/** The defaults that `skein launch` and the web interface give a new instance. */

export const default_disk_mib = 10 * 1024;

/** A project's instances need a network, so its only one is used whatever its name is. */
export function defaultNetwork(names: readonly string[], is_in_project: boolean): string | undefined {
  if (names.includes('default')) return 'default';
  return is_in_project && names.length === 1 ? names[0] : undefined;
}
