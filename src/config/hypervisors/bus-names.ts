/** The names of chipsets and buses in the record of a machine. */

export const chipsets = ['pc', 'q35'] as const;
export type Chipset = (typeof chipsets)[number];

/**
 * `pci` and `pcie` are the root buses of the two chipsets, and `bridge` is the bus that `q35_hotplug` adds.
 * `ahci` is the controller of q35, which takes the place of `ide`.
 */
export const buses = ['pci', 'pcie', 'bridge', 'scsi', 'sata', 'ide', 'ahci'] as const;
export type Bus = (typeof buses)[number];
