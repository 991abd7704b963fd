/** Files of opcodes that were written for Ganeti call mirrored disks `drbd`. */
import { fromGanetiTemplate } from '../../src/config/disk-templates.ts';
import { usageError } from '../runtime/exit-status.ts';

/** A reviver for `JSON.parse`. */
export const ownTemplates = (key: string, value: unknown): unknown =>
  key === 'disk_template' ? fromGanetiTemplate(value) : value;

/** The value of -t. The `gnt-*` programs have translated it before; users of `skein` are told the name. */
export function diskTemplateOption(name: string | undefined): string | undefined {
  const own = fromGanetiTemplate(name);
  if (own !== name)
    throw usageError(`-t: Ganeti’s disk template ${name} is called ${own} in Skein`, `-t ${own}`);
  return name;
}
