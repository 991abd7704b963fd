/**
 * Assigns the ports of SATA disks and CD-ROMs. They get their own AHCI controllers, because the machine type
 * pc has none and q35 has only one. This module does no I/O.
 */

const ports_per_controller = 6;

/** Enough for 16 disks and two CD-ROMs. */
export const most_sata_controllers = 3;

export function sataPorts(drives: number): readonly { bus: string; unit: number }[] {
  return Array.from({ length: drives }, (_drive, at) => ({
    bus: `skein-sata${Math.floor(at / ports_per_controller)}.${at % ports_per_controller}`,
    unit: 0,
  }));
}

/** QEMU's arguments for the controllers of {@link sataPorts}. */
export function sataControllers(drives: number): readonly string[] {
  const length = Math.ceil(drives / ports_per_controller);
  return Array.from({ length }, (_controller, at) => ['-device', `ich9-ahci,id=skein-sata${at}`]).flat();
}
