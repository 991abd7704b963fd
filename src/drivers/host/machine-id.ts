/**
 * Reads the ID of this machine from its firmware. Unlike an ID on disk, it is not duplicated when the
 * machine's disks are copied.
 */
import { readFileSync } from 'node:fs';

/** The SMBIOS system UUID, and the serial number of boards that have a device tree instead. */
const sources = ['/sys/class/dmi/id/product_uuid', '/sys/firmware/devicetree/base/serial-number'];

/** Placeholder IDs that manufacturers have shipped on many boards. */
const placeholders: ReadonlySet<string> = new Set([
  '03000200-0400-0500-0006-000700080009',
  '00020003-0004-0005-0006-000700080009',
  '12345678-1234-5678-90ab-cddeefaabbcc',
  '78563412-3412-7856-90ab-cddeefaabbcc',
  '4c4c4544-0000-2010-8020-80c04f202020',
  '01234567-89ab-cdef-0123-456789abcdef',
]);

/**
 * Normalizes an ID. Returns '' if the text is not a real ID, such as "Not Settable" or a value that only
 * repeats a few digits.
 */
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
      // Try the next source. A machine without an ID is still safe, but its guests wait longer to start after
      // a reboot.
    }
  }
  return '';
}

/** Returns the serial numbers that the firmware has for the machine and its board, with any placeholders. */
export function readSerials(): readonly string[] {
  return ['product_serial', 'board_serial'].flatMap((name) => {
    try {
      return readFileSync(`/sys/class/dmi/id/${name}`, 'latin1').trim().slice(0, 128) || [];
    } catch {
      // The machine has no SMBIOS tables, or the agent is not root.
      return [];
    }
  });
}
