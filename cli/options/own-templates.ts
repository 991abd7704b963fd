/** Files of opcodes that were written for Ganeti call mirrored disks `drbd`. */
import { fromGanetiTemplate } from '../../src/config/disk-templates.ts';

/** A reviver for `JSON.parse`. */
export const ownTemplates = (key: string, value: unknown): unknown =>
  key === 'disk_template' ? fromGanetiTemplate(value) : value;
