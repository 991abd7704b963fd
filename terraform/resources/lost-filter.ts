/** An object keeps a filter that its configuration leaves out, but its successor would start without it. */

import type { Values } from '../model/attributes.ts';

/** @throws Error unless the configuration says what becomes of the filter of this NIC or network */
export function refuseLostFilter(subject: string, present: Values, successor: Values): void {
  const is_on = {
    firewall: Array.isArray(present['firewall']) && present['firewall'].length > 0,
    source_check: /^(yes|true)$/i.test(String(present['source_check'])),
  };
  for (const key of ['firewall', 'source_check'] as const)
    if (is_on[key] && successor[key] === undefined)
      throw new Error(
        `${subject} has ${key} = ${JSON.stringify(present[key])}, which its replacement would lose; set ${key} in the configuration`,
      );
}
