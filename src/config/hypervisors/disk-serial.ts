/**
 * A guest sees the beginning of a disk's UUID as its serial number. A disk that replaces another one, here or
 * at a second site, gets a UUID with the same beginning.
 */

export const usualSerial = (disk_uuid: string): string => disk_uuid.replaceAll('-', '').slice(0, 20);

/** Returns the beginning that a UUID needs for this serial number, or '' if none gives it. */
export const uuidPrefixOf = (serial: string): string =>
  /^[\da-f]{20}$/.test(serial) ? serial.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-') : '';

/** Returns the beginning of the UUID that a successor of the disk must share, or '' if it is no UUID. */
export const diskSerial = (uuid: string): string => /^[\da-f]{8}-(?:[\da-f]{4}-){3}/.exec(uuid)?.[0] ?? '';
