/**
 * State disks hold an instance's UEFI variables and its TPM. They are ordinary volumes with a `role`, so they
 * are replicated, fenced, moved and backed up with the other disks. They come last in the instance's list, in
 * the order of `disk_roles`, so the other disks keep their indexes.
 */

/** What a state disk holds. Each role has the name of the parameter that needs it. */
export const disk_roles = ['uefi', 'secure_boot', 'tpm'] as const;
export type DiskRole = (typeof disk_roles)[number];

/** The size of a state disk, which is one extent of an LVM volume group with default settings. */
export const state_disk_mib = 4;

export const state_disk_names: Readonly<Record<DiskRole, string>> = {
  uefi: 'uefi-vars',
  secure_boot: 'secure-boot-vars',
  tpm: 'tpm-state',
};

interface MayHaveRole {
  readonly role?: DiskRole;
}

/** Returns the ordinary disks, without the state disks. */
export const dataDisks = <D extends MayHaveRole>(disks: readonly D[]): readonly D[] =>
  disks.filter(({ role }) => role === undefined);

export const stateDisks = <D extends MayHaveRole>(disks: readonly D[]): readonly D[] =>
  disks.filter(({ role }) => role !== undefined);
