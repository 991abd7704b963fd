/**
 * Refuses a replacement that would lose a traffic filter. An existing object keeps a filter that its
 * configuration omits, but its replacement would start without it.
 */

import { blocksIn, type Values } from '../model/attributes.ts';
import type { Named } from './resource.ts';

/** @throws Error unless the configuration says what becomes of the filter of this NIC or network */
export function refuseLostFilter(subject: string, present: Values, config: Values): void {
  const is_on = {
    firewall: Array.isArray(present['firewall']) && present['firewall'].length > 0,
    source_check: /^(yes|true)$/i.test(String(present['source_check'])),
  };
  for (const key of ['firewall', 'source_check'] as const)
    if (is_on[key] && config[key] === null)
      throw new Error(
        `${subject} has ${key} = ${JSON.stringify(present[key])}, which its replacement would lose; set ${key} in the configuration`,
      );
}

/**
 * Refuses to lose the filter of a replaced NIC. If a NIC no longer has a block, any new NIC could be its
 * replacement, so all are checked.
 */
export function refuseLostNicFilters(present: Named, config: Values, is_replaced: boolean): void {
  const [nics, blocks] = [blocksIn(present['nic']), blocksIn(config['nic']).filter(Boolean)];
  const describes = ({ name, previous_name }: Values, nic: Values): boolean =>
    [name, previous_name].includes(nic['name']);
  const added = blocks.filter((block) => !nics.some((nic) => describes(block, nic)));
  // Every new NIC of a project gets a source check.
  const implied = (config['project'] ?? present['project']) ? { source_check: true } : {};
  for (const nic of nics) {
    const own = blocks.find((block) => describes(block, nic));
    if (own && !is_replaced) continue;
    for (const block of own ? [own] : added)
      refuseLostFilter(`NIC ${nic['name']} of ${present.name}`, nic, { ...block, ...implied });
  }
}
