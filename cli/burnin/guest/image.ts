/**
 * The disk image of the small test guest that `skein cluster burnin` runs. It needs a BIOS, a virtio disk and
 * a serial console.
 */
import { program_base64 } from './program.ts';

export const least_disk_mib: number = 2;
/**
 * The guest's memory test uses addresses up to 40 MiB, and the BIOS keeps tables at the end of the memory.
 */
export const least_memory_mib: number = 48;

/** Returns a raw image of exactly 1 MiB. The rest of the disk may hold anything. */
export function guestImage(): Uint8Array {
  const image = new Uint8Array(2 ** 20);
  image.set(Buffer.from(program_base64, 'base64'));
  return image;
}
