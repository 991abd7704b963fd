/** Files of opcodes that were written for Ganeti call mirrored disks `drbd`. */

/** A reviver for `JSON.parse`. */
export const ownTemplates = (key: string, value: unknown): unknown =>
  key === 'disk_template' && value === 'drbd' ? 'mirror' : value;
