/**
 * The identity of this machine, which its firmware holds and a copy of its disks therefore does not carry.
 */
import { readFileSync } from 'node:fs';

/** The SMBIOS system UUID, and the serial number of boards that have a device tree instead. */
const sources = ['/sys/class/dmi/id/product_uuid', '/sys/firmware/devicetree/base/serial-number'];

/** Manufacturers have shipped many boards with each of these. */
const placeholders: ReadonlySet<string> = new Set([
  '03000200-0400-0500-0006-000700080009',
  '00020003-0004-0005-0006-000700080009',
  '12345678-1234-5678-90ab-cddeefaabbcc',
  '78563412-3412-7856-90ab-cddeefaabbcc',
  '4c4c4544-0000-2010-8020-80c04f202020',
  '01234567-89ab-cdef-0123-456789abcdef',
]);

/** Returns '' for a text that is no identity, such as "Not Settable" or one that repeats a few digits. */
export function parseMachineId(text: string): string {
  const id = text.replaceAll('\0', '').trim().toLowerCase();
  if (!/^[0-9a-z-]{8,64}$/.test(id) || placeholders.has(id)) return '';
  return new Set(id.replaceAll('-', '')).size > 4 ? id : '';
}

/**
 * Returns '' if the machine has no identity. `SKEIN_MACHINE_ID_FILE` names a file to read instead of the
 * firmware.
 */
export function readMachineId(env: Readonly<Record<string, string | undefined>>): string {
  const chosen = env['SKEIN_MACHINE_ID_FILE'];
  for (const path of chosen ? [chosen] : sources) {
    try {
      return parseMachineId(readFileSync(path, 'latin1'));
    } catch {
      // A machine without an identity is still safe. Its guests only wait longer after a reboot.
    }
  }
  return '';
}
